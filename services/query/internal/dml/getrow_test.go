package dml

import (
	"context"
	"testing"

	"google.golang.org/grpc"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/rpcnet"
	"github.com/kalamdb/kalamdb-go/internal/shardmap"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/storageclient"
)

// oneNode leads all shards.
type oneNode struct {
	storageclient.Shards
	conn *rpcnet.Conn
}

func (n oneNode) Shard(uint32) grpc.ClientConnInterface { return n.conn }

// In a rolling upgrade, a shard's leader may be of a release without GetRow.
func TestALeaderWithoutGetRowIsScanned(t *testing.T) {
	network := rpcnet.NewLocal()
	server, err := rpcnet.NewServer(network, "storage", rpcnet.ServerOptions{})
	if err != nil {
		t.Fatal(err)
	}
	storagev1.RegisterStorageServiceServer(server.Registrar(), storagev1.UnimplementedStorageServiceServer{})
	server.Serve()
	defer server.Stop(context.WithoutCancel(t.Context()))
	conn, err := rpcnet.Dial(network, "storage")
	if err != nil {
		t.Fatal(err)
	}
	w := &Writer{Storage: storageclient.New(oneNode{conn: conn})}
	tg := &target{table: notes(), id: catalog.Identity{UserID: "ann", Role: catalog.RoleUser}, shards: shardmap.Even(4)}
	if row, done, err := w.getRow(t.Context(), &plan.Env{}, tg, []datum.Datum{datum.Int(1)}); row != nil || done || err != nil {
		t.Errorf("row %v, done %v, error %v; want the statement to fall back to a scan", row, done, err)
	}
}

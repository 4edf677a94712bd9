package storage

import (
	"fmt"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/cockroachdb/pebble/v2/vfs"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	sqltree "github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
)

// joinOnID is a plan that returns the ids that all tables have, in descending order.
func (r *role) joinOnID(user string, tables ...*catalog.Table) *storagev1.PlanRequest {
	id := sqltree.NewColumn(0, types.Int8)
	plan := &sqltree.Plan{Version: sqltree.Version, Slots: 1, Output: []*sqltree.Expr{id}}
	req := &storagev1.PlanRequest{PlanId: []byte("join"), Form: &storagev1.RowForm{Format: storagev1.RowFormat_ROW_FORMAT_JSON_ARRAYS}}
	for i, t := range tables {
		write, key := r.insertion(t, user), t.KeyColumn(0).ID
		at := &storagev1.PlanTable{Shard: write.GetShard()}
		if t.Kind.PerUser() {
			at.UserId = user
		}
		req.Identity, req.Tables = write.GetIdentity(), append(req.Tables, at)
		plan.Tables = append(plan.Tables, sqltree.Table{ID: t.ID, SchemaVersion: t.SchemaVersion})
		scan := &sqltree.Node{Op: sqltree.TableScan, Scan: &sqltree.Scan{Table: i}}
		if i == 0 {
			plan.Root, scan.Slots = scan, []sqltree.Slot{0}
			scan.Scan.Columns, scan.Scan.Order = []uint32{key}, []sqltree.ColumnOrder{{Column: key, Descending: true}}
			continue
		}
		scan.Scan.Terms = []sqltree.Term{{Column: key, Op: sqltree.Eq, Value: id}}
		plan.Root = &sqltree.Node{Op: sqltree.InnerJoin, Inputs: []*sqltree.Node{plan.Root, scan}}
	}
	var err error
	if req.Plan, err = plan.Encode(); err != nil {
		r.t.Fatal(err)
	}
	return req
}

func TestAPlanJoinsTablesOfAllKindsAndSeveralShards(t *testing.T) {
	r := start(t, Config{FS: vfs.NewMem()})
	tables := []*catalog.Table{r.createTable("events", catalog.StreamTable), r.createTable("messages", catalog.UserTable),
		r.createTable("typing", catalog.StreamTable)}
	for i := range 3 {
		tables = append(tables, r.createTable(fmt.Sprint("shared", i), catalog.SharedTable))
	}
	for i, table := range tables { // each lacks one of the ids from 1 to 6
		for id := range 8 {
			if id != i+1 {
				r.insert(table, "ann", id)
			}
		}
	}
	req, shards := r.joinOnID("ann", tables...), map[uint32]bool{}
	for _, at := range req.GetTables() {
		shards[at.GetShard()] = true
	}
	if len(shards) < 2 {
		t.Fatal("all tables are in one shard")
	}
	short, err := r.storage.RunPlan(t.Context(), &storagev1.RunPlanRequest{Plan: req})
	if got, want := string(short.GetResult().GetRows()), `[["7"],["0"]]`; err != nil || got != want {
		t.Errorf("RunPlan returned %s, %v; want %s", got, err, want)
	}
	if got, err := r.streamPlan(req); err != nil || got != "[7 0]" {
		t.Errorf("the stream has %s, %v; want [7 0]", got, err)
	}
}

// streamPlan returns the first column of a plan's batches.
func (r *role) streamPlan(req *storagev1.PlanRequest) (values string, err error) {
	command, err := proto.Marshal(req)
	if err != nil {
		return "", err
	}
	stream, err := r.flight.DoExchange(r.t.Context())
	if err != nil {
		return "", err
	}
	if err := stream.Send(&flight.FlightData{FlightDescriptor: &flight.FlightDescriptor{Type: flight.DescriptorCMD, Cmd: command}}); err != nil {
		return "", err
	}
	reader, err := flight.NewRecordReader(stream)
	if err != nil {
		return "", err
	}
	defer reader.Release()
	for reader.Next() {
		values += reader.RecordBatch().Column(0).String()
	}
	return values, reader.Err()
}

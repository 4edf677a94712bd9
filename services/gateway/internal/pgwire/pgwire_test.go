package pgwire

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"
	"google.golang.org/grpc"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	"github.com/kalamdb/kalamdb-go/internal/rpcnet"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/auth"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/gatewaytest"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/limit"
)

var idColumn = []catalog.Column{{Name: "id", Type: catalog.Type{Kind: catalog.BigInt}}}

// heldSelect is a SELECT whose stream ends only when the gateway ends it; held is told then.
const heldSelect = "SELECT held"

var held = make(chan struct{}, 1)

// sessions adds a SessionService to the scripted query role, for which every text is an ordinary statement.
type sessions struct{ grpc.ClientConnInterface }

func (s sessions) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) (err error) {
	switch reply := reply.(type) {
	case *queryv1.StepResponse:
		reply.Session = &queryv1.Session{}
	case *queryv1.PrepareResponse:
		reply.Described, err = queryv1.NewQueryServiceClient(s).Describe(ctx, &queryv1.DescribeRequest{Statement: args.(*queryv1.PrepareRequest).GetStatement()})
	default:
		err = s.ClientConnInterface.Invoke(ctx, method, args, reply, opts...)
	}
	return err
}

// serve starts a server for ann, whose password is "ann secret", over a query role that knows one SELECT of rows rows.
func serve(t testing.TB, rows int, change ...func(*Config)) *Server {
	t.Helper()
	network := rpcnet.NewLocal()
	gatewaytest.NewCatalog(t, network).AddUser(t, &catalogv1.User{UserId: "ann", Role: catalogv1.Role_ROLE_USER, AuthType: "password"}, "ann secret")
	view := gatewaytest.View(t, network)
	quiet := slog.New(slog.DiscardHandler)
	service, err := auth.New(auth.Config{Secret: []byte("0123456789abcdef0123456789abcdef"), BcryptCost: gatewaytest.BcryptCost, Logger: quiet}, view)
	if err != nil {
		t.Fatal(err)
	}
	if err := view.Start(context.Background()); err != nil {
		t.Fatal(err)
	}
	service.Start(context.Background())
	schema, err := rowbatch.SchemaOf(idColumn)
	if err != nil {
		t.Fatal(err)
	}
	encoded, err := rowbatch.Encode(memory.DefaultAllocator, schema, nil, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	(&gatewaytest.Query{
		OnDescribe: func(q *queryv1.StatementTicket) (*queryv1.DescribeResponse, error) {
			if !strings.HasPrefix(q.GetSql(), "SELECT") {
				return nil, dberr.New(dberr.InvalidSQL, "syntax error").At(1, 1)
			}
			return &queryv1.DescribeResponse{Command: "SELECT", SchemaIpc: encoded}, nil
		},
		OnExecute: func(*queryv1.ExecuteRequest) (*queryv1.ExecuteResponse, error) { // nothing is a short read
			return &queryv1.ExecuteResponse{Results: []*queryv1.StatementResult{{Command: "SELECT", Large: true}}}, nil
		},
		OnGet: func(q *queryv1.StatementTicket, to flight.FlightService_DoGetServer) error {
			if q.GetSql() == heldSelect {
				defer func() { held <- struct{}{} }()
				defer func() { <-to.Context().Done() }()
			}
			for sent := 0; sent < rows; sent += 1000 {
				batch := make([][]datum.Datum, min(1000, rows-sent))
				for i := range batch {
					batch[i] = []datum.Datum{datum.Int(int64(sent + i))}
				}
				if err := gatewaytest.SendBatches(to, gatewaytest.Batch(t, idColumn, batch...)); err != nil {
					return err
				}
			}
			return nil
		}}).Serve(t, network)
	conn, err := rpcnet.Dial(network, "query")
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	cfg := Config{Auth: service, Query: sessions{conn}, Catalog: view, Guard: limit.NewGuard(limit.GuardConfig{Now: time.Now}), PerUser: limit.NewStatements(0, 0, time.Now),
		Connections: limit.NewSlots("connections", -1), MessageBytesMax: 1 << 20, Logger: quiet, Observe: func(string, error, time.Duration) {}}
	for _, f := range change {
		f(&cfg)
	}
	s := New(cfg, l)
	s.Serve()
	t.Cleanup(func() {
		ended, cancel := context.WithCancel(context.Background())
		cancel()
		_ = s.Stop(ended)
		service.Stop()
		view.Stop()
		_ = conn.Close()
	})
	return s
}

func dial(t testing.TB, s *Server) (net.Conn, *pgproto3.Frontend) {
	t.Helper()
	c, err := net.Dial("tcp", s.Addrs()[0].String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c, pgproto3.NewFrontend(c, c)
}

// until reads messages up to one of the type of want; false when the connection ended before.
func until[M pgproto3.BackendMessage](t testing.TB, f *pgproto3.Frontend) (m M, ok bool) {
	t.Helper()
	for {
		msg, err := f.Receive()
		if err != nil {
			return m, false
		}
		if m, ok := msg.(M); ok {
			return m, true
		}
	}
}

func logIn(t testing.TB, s *Server) (net.Conn, *pgproto3.Frontend) {
	t.Helper()
	c, err := pgconn.Connect(t.Context(), "postgres://ann:ann%20secret@"+s.Addrs()[0].String()+"/ann?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	taken, err := c.Hijack()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = taken.Conn.Close() })
	return taken.Conn, taken.Frontend
}

func TestAFaultEndsOneConnection(t *testing.T) {
	var first sync.Once
	s := serve(t, 1, func(c *Config) {
		c.Observe = func(string, error, time.Duration) { first.Do(func() { panic("a fault") }) }
	})
	for _, works := range []bool{false, true} {
		_, f := logIn(t, s)
		f.Send(&pgproto3.Query{String: "SELECT id"})
		if err := f.Flush(); err != nil {
			t.Fatal(err)
		}
		if _, ready := until[*pgproto3.ReadyForQuery](t, f); ready != works {
			t.Errorf("the connection is ready: %t, want %t", ready, works)
		}
	}
}

// Whatever one client sends, it gets an error or loses its connection, and the server goes on.
func TestBrokenMessages(t *testing.T) {
	s := serve(t, 1)
	for name, bytes := range map[string]string{
		"nothing": "", "half a length": "\x00\x00", "a long startup": "\x7f\xff\xff\xff\x00\x03\x00\x00", "http": "GET / HTTP/1.1\r\n\r\n",
		"another version": "\x00\x00\x00\x08\x00\x02\x00\x00", "no user": "\x00\x00\x00\x09\x00\x03\x00\x00\x00",
		"encryption for ever": strings.Repeat("\x00\x00\x00\x08\x04\xd2\x16\x2f", 9), "half a message": "\x00\x00\x00\x10\x00\x03\x00\x00user",
	} {
		c, _ := dial(t, s)
		if _, err := io.WriteString(c, bytes); err != nil {
			t.Fatal(err)
		}
		_ = c.(*net.TCPConn).CloseWrite()
		if _, err := io.Copy(io.Discard, c); err != nil && !strings.Contains(err.Error(), "reset") {
			t.Errorf("%s: %v", name, err)
		}
	}
	for name, message := range map[string]string{"unknown type": "\x01\x00\x00\x00\x04", "negative length": "Q\xff\xff\xff\xff", "too long": "Q\x7f\xff\xff\xff",
		"half a bind": "B\x00\x00\x00\x06ab", "parameters that are not there": "B\x00\x00\x00\x0c\x00\x00\x00\x00\xff\xff\x00\x00"} {
		c, f := logIn(t, s)
		if _, err := io.WriteString(c, message); err != nil {
			t.Fatal(err)
		}
		if e, ok := until[*pgproto3.ErrorResponse](t, f); !ok || e.Severity != "FATAL" {
			t.Errorf("%s: %+v", name, e)
		}
	}
	_, f := logIn(t, s)
	f.Send(&pgproto3.Query{String: "SELECT"})
	if err := f.Flush(); err != nil {
		t.Fatal(err)
	}
	if m, ok := until[*pgproto3.CommandComplete](t, f); !ok || string(m.CommandTag) != "SELECT 1" {
		t.Errorf("afterwards %s", m.CommandTag)
	}
}

// Rows that the client does not take hold a place in the query role until the portal ends.
func TestAPortalEndsItsStream(t *testing.T) {
	s := serve(t, 3)
	for name, end := range map[string]func(net.Conn, *pgproto3.Frontend){
		"at Sync": func(_ net.Conn, f *pgproto3.Frontend) { f.Send(&pgproto3.Sync{}) },
		"at Close": func(_ net.Conn, f *pgproto3.Frontend) {
			f.Send(&pgproto3.Close{ObjectType: 'P'})
			f.Send(&pgproto3.Flush{})
		},
		"hanging up": func(c net.Conn, _ *pgproto3.Frontend) { _ = c.Close() },
	} {
		c, f := logIn(t, s)
		f.Send(&pgproto3.Parse{Query: heldSelect})
		f.Send(&pgproto3.Bind{})
		f.Send(&pgproto3.Execute{MaxRows: 1})
		f.Send(&pgproto3.Flush{})
		if err := f.Flush(); err != nil {
			t.Fatal(err)
		}
		if _, ok := until[*pgproto3.PortalSuspended](t, f); !ok {
			t.Fatalf("%s: the portal has not stopped behind a row", name)
		}
		end(c, f)
		_ = f.Flush() // the connection may be closed
		<-held
	}
}

// After an error the messages up to the next Sync are left out.
func TestAnErrorSkipsToSync(t *testing.T) {
	_, f := logIn(t, serve(t, 1))
	f.Send(&pgproto3.Parse{Query: "nonsense"})
	f.Send(&pgproto3.Bind{})
	f.Send(&pgproto3.Execute{})
	f.Send(&pgproto3.Sync{})
	f.Send(&pgproto3.Parse{Query: "SELECT"})
	f.Send(&pgproto3.Bind{ResultFormatCodes: []int16{pgproto3.BinaryFormat}})
	f.Send(&pgproto3.Execute{})
	f.Send(&pgproto3.Sync{})
	if err := f.Flush(); err != nil {
		t.Fatal(err)
	}
	if e, ok := until[*pgproto3.ErrorResponse](t, f); !ok || e.Code != "42601" || e.Position != 1 {
		t.Errorf("%+v", e)
	}
	if msg, err := f.Receive(); err != nil || msg.(*pgproto3.ReadyForQuery).TxStatus != 'I' {
		t.Errorf("behind the error: %T, %v", msg, err)
	}
	if row, ok := until[*pgproto3.DataRow](t, f); !ok || !bytes.Equal(row.Values[0], make([]byte, 8)) {
		t.Errorf("%v", row)
	}
}

// A client that does not read its rows holds no more than a few of them in memory, and its connection ends with the server.
func TestAClientThatStopsReading(t *testing.T) {
	s := serve(t, 3_000_000)
	_, f := logIn(t, s)
	f.Send(&pgproto3.Query{String: "SELECT"})
	if err := f.Flush(); err != nil {
		t.Fatal(err)
	}
	if _, ok := until[*pgproto3.DataRow](t, f); !ok {
		t.Fatal("no row")
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Stop(ended); err != nil || s.Connections() != 0 {
		t.Errorf("%v, %d connections", err, s.Connections())
	}
}

func TestTimestampParameterLosesItsZone(t *testing.T) {
	for text, want := range map[string]string{"2026-01-01T07:00:00.000-05:00": "2026-01-01T07:00:00.000", "2026-01-01 07:00 +02 ": "2026-01-01 07:00",
		"2026-01-01 07:00:00Z": "2026-01-01 07:00:00", "2026-01-01": "", "2026-01-01 07:00:00": "", "07:00:00-05": "", "2026-01-01 07:00 BC": "", "2026-01-01-05:00": ""} {
		if got := withoutZone(text); got != cmp.Or(want, text) {
			t.Errorf("%q: %q", text, got)
		}
	}
}

// FuzzParam: no value breaks the server, and what is taken as a number is one.
func FuzzParam(f *testing.F) {
	for _, oid := range []uint32{0, pgtype.Int2OID, pgtype.Int8OID, pgtype.Float8OID, pgtype.NumericOID, pgtype.BoolOID, pgtype.TextOID, pgtype.ByteaOID, pgtype.JSONBOID,
		pgtype.TimestampOID, pgtype.TimestamptzOID, pgtype.DateOID, pgtype.UUIDOID, pgtype.Int8ArrayOID, pgtype.IntervalOID} {
		f.Add(oid, int16(0), []byte("1"))
		f.Add(oid, int16(1), []byte{0, 0, 0, 0, 0, 0, 0, 1})
	}
	f.Fuzz(func(t *testing.T, oid uint32, format int16, raw []byte) {
		p, err := param(raw, format, oid)
		if err != nil {
			if code := dberr.CodeOf(err); code == dberr.Internal {
				t.Errorf("%v", err)
			}
			return
		}
		if v := p.GetFloat(); oid == pgtype.Int8OID && (math.IsNaN(v) || v != 0) {
			t.Errorf("%v", p)
		}
	})
}

// Files come as Notepad and Excel save them: with a mark before the first byte and line ends of Windows. What is no UTF-8 is refused.
func TestCopyOfFilesAsTheyAreSaved(t *testing.T) {
	for data, want := range map[string]string{"\ufeff1;a\r\n2;\r\n": "1,a 2,<nil> ", "1;caf\xe9\n": "22021", "\xff\xfe1\x00;\x00a\x00\n\x00": "22021", "": "", "\ufeff": ""} {
		format, err := newCopyFormat(map[string]string{"format": "csv", "delimiter": ";"})
		if err != nil {
			t.Fatal(err)
		}
		r, got := newCopyReader(format, []*catalogv1.Type{{Kind: catalogv1.TypeKind_TYPE_KIND_BIG_INT}, {Kind: catalogv1.TypeKind_TYPE_KIND_TEXT}}), ""
		row := func(v []*queryv1.Param, _ int) error {
			if _, null := v[1].GetValue().(*queryv1.Param_Null); null {
				got += v[0].GetText() + ",<nil> "
			} else {
				got += v[0].GetText() + "," + v[1].GetText() + " "
			}
			return nil
		}
		if err = r.add([]byte(data), row); err == nil {
			err = r.end(row)
		}
		if err != nil {
			got = errorResponse("", err).Code
		}
		if got != want {
			t.Errorf("%q: %q, want %q (%v)", data, got, want, err)
		}
	}
}

// FuzzCopy: whatever a client sends, and however it is cut, gives the same rows or an error.
func FuzzCopy(f *testing.F) {
	for _, s := range []string{"1\tx\n2\t\\N\n", "1,\"a\"\"b\nc\"\r\n\\.\n", binaryHead + "\x00\x02\x00\x00\x00\x01a\xff\xff\xff\xff\xff\xff", "\"", "\\"} {
		for format := range 3 {
			f.Add(s, format, 3)
		}
	}
	f.Fuzz(func(t *testing.T, data string, format, cut int) {
		read := func(parts ...string) (out string) {
			kind, err := newCopyFormat(map[string]string{"format": []string{"text", "csv", "binary"}[uint(format)%3]})
			if err != nil {
				t.Fatal(err)
			}
			r := newCopyReader(kind, []*catalogv1.Type{{Kind: catalogv1.TypeKind_TYPE_KIND_TEXT}, {Kind: catalogv1.TypeKind_TYPE_KIND_TEXT}})
			row := func(values []*queryv1.Param, _ int) error { out += fmt.Sprintln(values); return nil }
			for _, part := range parts {
				if err := r.add([]byte(part), row); err != nil {
					return out + err.Error()
				}
			}
			if err := r.end(row); err != nil {
				return out + err.Error()
			}
			return out
		}
		at := int(uint(cut) % uint(len(data)+1))
		if whole, parts := read(data), read(data[:at], data[at:]); whole != parts {
			t.Errorf("whole %q, cut at %d %q", whole, at, parts)
		}
	})
}

// olderNodes answers as the query pool does while no query node has SessionService.
type olderNodes struct{ grpc.ClientConnInterface }

func (olderNodes) Invoke(context.Context, string, any, any, ...grpc.CallOption) error {
	return dberr.New(dberr.Unavailable, "the query node runs an earlier version")
}

func TestLoginBeforeTheQueryNodesAreUpgraded(t *testing.T) {
	s := serve(t, 1, func(c *Config) { c.Query = olderNodes{c.Query} })
	_, err := pgconn.Connect(t.Context(), "postgres://ann:ann%20secret@"+s.Addrs()[0].String()+"/ann?sslmode=disable")
	if got := fmt.Sprint(err); !strings.Contains(got, "57P03") || !strings.Contains(got, "earlier version") {
		t.Errorf("%s, want cannot_connect_now with its reason", got)
	}
}

package wirestest

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	kalamv1 "github.com/kalamdb/kalamdb-go/proto/kalam/v1"
	"github.com/kalamdb/kalamdb-go/services/gateway"
	grpcclient "github.com/kalamdb/kalamdb-go/tests/client"
	"github.com/kalamdb/kalamdb-go/tests/cluster"
)

// startWithClock is startAccounts with a gateway whose clock the test can advance.
func startWithClock(t *testing.T) (c *cluster.Cluster, advance func(time.Duration)) {
	var ahead atomic.Int64
	c = startAccounts(t, func(g *gateway.Config) {
		g.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	})
	return c, func(d time.Duration) { ahead.Add(int64(d)) }
}

var selectOne = fields{"sql": "SELECT 1"}

// untilEnded is the context of a wait for the server to end a connection. Its deadline turns a connection that stays
// open into a failure of that test alone.
func untilEnded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func TestATokenFromABackendEndsOnTime(t *testing.T) {
	c, advance := startWithClock(t)
	token := bearerOf(wantStatus(t, c, http.StatusOK, "auth/token", basic("backend", password), fields{"user": "alice", "expires_in": 30}))
	wantStatus(t, c, http.StatusOK, "sql", token, selectOne)
	advance(30 * time.Second)
	wantStatus(t, c, http.StatusUnauthorized, "sql", token, selectOne)
}

func TestATokenFromABackendStaysShort(t *testing.T) {
	c := startAccounts(t, nil)
	token := bearerOf(wantStatus(t, c, http.StatusOK, "auth/token", basic("backend", password), fields{"user": "alice", "expires_in": 30}))
	newPassword := fields{"sql": "ALTER USER alice SET PASSWORD 'another password'"}
	wantStatus(t, c, http.StatusForbidden, "sql", token, newPassword)
	wantStatus(t, c, http.StatusUnauthorized, "auth/refresh", token, nil)
	wantStatus(t, c, http.StatusForbidden, "auth/token", token, fields{"user": "alice"})
	wantStatus(t, c, http.StatusForbidden, "auth/keys", token, fields{"user": "alice", "name": "k"})
	wantStatus(t, c, http.StatusOK, "sql", token, selectOne)
	login := wantStatus(t, c, http.StatusOK, "auth/login", "", fields{"user": "alice", "password": password})
	wantStatus(t, c, http.StatusOK, "sql", bearerOf(login), newPassword)
}

// keyEndings are the ways in which the key of workerKey stops being valid.
var keyEndings = []string{"expires", "is dropped", "loses its account"}

// workerKey starts a server with the service account worker, and returns an API key of it that lasts an hour.
func workerKey(t *testing.T) (c *cluster.Cluster, key string, end func(how string)) {
	c, advance := startWithClock(t)
	run(t, c, "root", "CREATE USER worker WITH OAUTH ROLE service")
	key = wantStatus(t, c, http.StatusOK, "auth/keys", basic("boss", password), fields{"user": "worker", "name": "k", "expires_in": 3600})["key"].(string)
	return c, key, func(how string) {
		switch how {
		case "expires":
			advance(time.Hour)
		case "is dropped":
			deleteKey(t, c, "user=worker&name=k")
		default:
			rowsAs(t, c, basic("boss", password), "DROP USER worker")
		}
	}
}

func connectWithKey(t *testing.T, c *cluster.Cluster, key string) *pgx.Conn {
	t.Helper()
	pg, err := pgx.Connect(t.Context(), fmt.Sprintf("postgres://worker:%s@%s/app", key, c.Gateway.PGAddr()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = pg.Close(context.Background()) })
	return pg
}

func TestAnAPIKeyTakesItsTokensWithIt(t *testing.T) {
	request := fields{"user": "alice", "expires_in": 7200}
	for _, how := range keyEndings {
		t.Run(how, func(t *testing.T) {
			c, key, end := workerKey(t)
			token := wantStatus(t, c, http.StatusOK, "auth/token", "Bearer "+key, request)
			other := wantStatus(t, c, http.StatusOK, "auth/token", basic("backend", password), request)
			socket := subscribeByWebSocket(t, c, token["access_token"])
			end(how)
			wantStatus(t, c, http.StatusUnauthorized, "sql", bearerOf(token), selectOne)
			wantStatus(t, c, http.StatusOK, "sql", bearerOf(other), selectOne)
			fill(t, c, 1, 1)
			wantNoChange(t, socket)
		})
	}
}

func TestAnAPIKeyTakesItsConnectionsWithIt(t *testing.T) {
	for _, how := range keyEndings {
		t.Run(how, func(t *testing.T) {
			c, key, end := workerKey(t)
			pg := connectWithKey(t, c, key)
			end(how)
			var err error
			if how == "expires" { // Timers follow the real clock, so only a statement notices the advanced one.
				_, err = pg.Exec(t.Context(), "SELECT 1")
			} else {
				err = pg.PgConn().WaitForNotification(untilEnded(t))
			}
			if !strings.HasPrefix(state(err), "28") {
				t.Errorf("got %v, want the connection to end with an error of class 28", err)
			}
		})
	}
}

// The logins of an account are independent of its keys.
func TestAnAPIKeyOutlastsALogout(t *testing.T) {
	c, key, _ := workerKey(t)
	token := wantStatus(t, c, http.StatusOK, "auth/token", "Bearer "+key, fields{"user": "alice"})
	pg := connectWithKey(t, c, key)
	wantStatus(t, c, http.StatusOK, "auth/logout", "Bearer "+key, nil)
	wantStatus(t, c, http.StatusOK, "sql", bearerOf(token), selectOne)
	if _, err := pg.Exec(t.Context(), "SELECT 1"); err != nil {
		t.Errorf("the connection after a logout: %v", err)
	}
}

func TestAnAPIKeyCannotSetThePassword(t *testing.T) {
	c := startAccounts(t, nil)
	key := wantStatus(t, c, http.StatusOK, "auth/keys", basic("boss", password), fields{"user": "backend", "name": "k"})["key"].(string)
	wantStatus(t, c, http.StatusForbidden, "sql", "Bearer "+key, fields{"sql": "ALTER USER backend SET PASSWORD 'another password'"})
}

func deleteKey(t *testing.T, c *cluster.Cluster, query string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodDelete, "http://"+c.Gateway.HTTPAddr().String()+"/v1/api/auth/keys?"+query, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.SetBasicAuth("boss", password)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	if _ = resp.Body.Close(); resp.StatusCode != http.StatusOK {
		t.Fatal(resp.Status)
	}
}

func subscribeByWebSocket(t *testing.T, c *cluster.Cluster, token any) *socket {
	t.Helper()
	s := dial(t, c, fmt.Sprint("/ws?token=", token))
	s.say(`{"subscriptions":[{"query_id":"s","sql":"SELECT * FROM app.messages"}]}`)
	s.hear("subscribed")
	return s
}

// wantNoChange reads until the server closes the socket.
func wantNoChange(t *testing.T, s *socket) {
	t.Helper()
	for {
		_, frame, err := s.conn.Read(t.Context())
		if err != nil {
			return
		}
		if strings.Contains(string(frame), "INSERT") {
			t.Errorf("WebSocket: the old login got %s", frame)
			return
		}
	}
}

func TestNothingIsServedAfterARevocation(t *testing.T) {
	for name, revoke := range map[string]fields{
		"auth/logout": nil,
		"sql":         {"sql": "ALTER USER alice SET PASSWORD 'another password'"},
	} {
		t.Run(name, func(t *testing.T) {
			c := startAccounts(t, nil)
			fill(t, c, 1, 1)
			login := wantStatus(t, c, http.StatusOK, "auth/login", "", fields{"user": "alice", "password": password})
			checks := []func(){followOverPostgreSQL(t, c), followOverGRPC(t, c), copyIn(t, c)}
			socket := subscribeByWebSocket(t, c, login["access_token"])
			wantStatus(t, c, http.StatusOK, name, bearerOf(login), revoke)
			fill(t, c, 2, 2)
			for _, check := range checks {
				check()
			}
			wantNoChange(t, socket)
			if got := rowsAs(t, c, basic("boss", password), "EXECUTE AS USER alice (SELECT id FROM app.messages WHERE body = 'copied')"); got != "[]" && got != "<nil>" {
				t.Errorf("COPY of the old login stored %s", got)
			}
		})
	}
}

// followOverPostgreSQL subscribes as alice. The result reads to the end, and wants no row after the first.
func followOverPostgreSQL(t *testing.T, c *cluster.Cluster) func() {
	conn, rows, ended := connect(t, c, "alice").PgConn(), make(lines, 10), make(chan error, 1)
	go func() {
		_, err := conn.CopyTo(t.Context(), rows, "SUBSCRIBE TO app.messages")
		ended <- err
	}()
	<-rows
	return func() {
		if err := <-ended; !strings.HasPrefix(state(err), "28") || len(rows) > 0 {
			t.Errorf("PostgreSQL: the old login got %d rows and %v", len(rows), err)
		}
	}
}

func followOverGRPC(t *testing.T, c *cluster.Cluster) func() {
	rpc, err := grpcclient.Dial(c.Gateway.GRPCAddr().String(), "alice", password)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = rpc.Close() })
	stream, err := rpc.RPC.Subscribe(t.Context(), &kalamv1.SubscribeRequest{Sql: "SELECT * FROM app.messages"})
	if err == nil {
		_, err = stream.Recv()
	}
	if err != nil {
		t.Fatal(err)
	}
	return func() {
		for m, err := stream.Recv(); err == nil; m, err = stream.Recv() {
			if m.GetChange() != nil {
				t.Errorf("gRPC: the old login got %v", m)
			}
		}
	}
}

// copyIn opens COPY FROM STDIN as alice. The result sends a row and ends the COPY.
func copyIn(t *testing.T, c *cluster.Cluster) func() {
	conn, ended := connect(t, c, "alice").PgConn(), make(chan error, 1)
	rows, send := io.Pipe()
	go func() {
		_, err := conn.CopyFrom(t.Context(), rows, "COPY app.messages (id, body) FROM STDIN")
		_ = rows.Close()
		ended <- err
	}()
	if _, err := io.WriteString(send, "10\tcopied\n"); err != nil {
		t.Fatal(err)
	}
	return func() {
		_, _ = io.WriteString(send, "11\tcopied\n") // fails if the server has already ended the COPY
		_ = send.Close()
		if err := <-ended; err == nil {
			t.Error("COPY of the old login succeeded")
		}
	}
}

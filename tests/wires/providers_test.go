package wirestest

import (
	"encoding/json"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/coder/websocket"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/kalamdb/kalamdb-go/internal/authn/providertest"
	kalamv1 "github.com/kalamdb/kalamdb-go/proto/kalam/v1"
	"github.com/kalamdb/kalamdb-go/services/gateway"
	"github.com/kalamdb/kalamdb-go/tests/cluster"
)

// startWithProviders starts a server with these values of auth.oidc and auth.oidc_secrets.
func startWithProviders(t *testing.T, entries, secrets []string) (*loginBench, *cluster.Cluster) {
	b := &loginBench{T: t}
	g := gateway.Defaults()
	g.Auth.JWTSecret, g.Auth.CreateAccounts = "a secret of this test, long enough", true
	g.Auth.OIDC, g.Auth.OIDCSecrets, g.Auth.LoginRedirects = entries, secrets, []string{app}
	g.RateLimit.LoginsPerIPPerSec = 0
	g.Now = b.now
	c := cluster.Start(t, cluster.Gateway(g))
	b.url = "http://" + c.Gateway.HTTPAddr().String()
	return b, c
}

func (b *loginBench) now() time.Time { return time.Now().Add(time.Duration(b.ahead.Load())) }

// wantsStatus runs a statement with a token and checks the HTTP status.
func (b *loginBench) wantsStatus(what, token string, want int) {
	b.Helper()
	if got, text := b.post("/v1/api/sql", token, map[string]string{"sql": "SELECT 1"}); got != want {
		b.Errorf("%s: status %d, want %d: %s", what, got, want, text)
	}
}

// recipe returns the auth.oidc entries that the manual gives for a provider, with the mock's address and client ids.
func recipe(t *testing.T, name string, mock *providertest.Provider) (entries []string) {
	page, err := os.ReadFile("../../docs/providers.md")
	if err != nil {
		t.Fatal(err)
	}
	_, recipes, _ := strings.Cut(string(page), "\n## Recipes\n")
	ids := strings.NewReplacer("CLIENT_ID", providertest.ClientID)
	for _, m := range regexp.MustCompile(`"`+name+` https://[^/ ]+([^"]*)"`).FindAllStringSubmatch(recipes, -1) {
		entries = append(entries, name+" "+mock.URL+ids.Replace(m[1]))
	}
	if len(entries) == 0 {
		t.Fatalf("docs/providers.md has no recipe for %s", name)
	}
	return entries
}

// TestProviderRecipes configures a server as the manual says, and logs in with each kind of token of each provider.
func TestProviderRecipes(t *testing.T) {
	recipes := []struct {
		name, subject string
		vendor        providertest.Vendor
		// idAudience and accessAudience are empty where the provider has no such token.
		idAudience, accessAudience string
		browser                    bool
		mock                       *providertest.Provider
	}{
		{name: "auth0", subject: "auth0|123456", vendor: providertest.Auth0, idAudience: "chat", accessAudience: "https://db.example.com", browser: true},
		{name: "clerk", subject: "user_123", vendor: providertest.Clerk, accessAudience: "https://app.example.com"},
		{name: "cognito", subject: "486143e0-3081", vendor: providertest.Cognito, idAudience: "chat", accessAudience: "chat", browser: true},
		{name: "firebase", subject: "Xk3fJ9", vendor: providertest.Firebase, idAudience: "my-project"},
		{name: "keycloak", subject: "f81d4fae-7dec", vendor: providertest.Keycloak, idAudience: "chat", accessAudience: "kalamdb", browser: true},
		{name: "okta", subject: "00uk1u7AsAk6", vendor: providertest.Okta, idAudience: "chat", accessAudience: "api://default", browser: true},
		{name: "supabase", subject: "123e4567-e89b", vendor: providertest.Supabase, accessAudience: "authenticated"},
	}
	var entries, secrets []string
	for i := range recipes {
		r := &recipes[i]
		r.mock = providertest.StartAs(t, r.vendor)
		entries, secrets = append(entries, recipe(t, r.name, r.mock)...), append(secrets, r.name+" "+providertest.Secret)
	}
	b, _ := startWithProviders(t, entries, secrets)
	for _, r := range recipes {
		account := `"oidc:` + r.name + ":" + r.subject + `"`
		if r.idAudience != "" {
			b.wants(r.name+": ID token", b.whoIs(r.mock.IDToken(r.subject, r.idAudience, time.Now(), nil)), account)
			b.wantsStatus(r.name+": ID token of another application", r.mock.IDToken(r.subject, "shop", time.Now(), nil), http.StatusUnauthorized)
		}
		if r.accessAudience != "" {
			token := r.mock.AccessToken(r.subject, r.accessAudience, time.Now(), nil)
			b.wants(r.name+": access token", b.whoIs(token), account)
			_, text := b.post("/v1/api/auth/oidc/exchange-token", "", map[string]string{"token": token})
			b.wants(r.name+": exchange-token", text, account)
			b.wantsStatus(r.name+": access token of another application", r.mock.AccessToken(r.subject, "shop", time.Now(), nil), http.StatusUnauthorized)
		}
		if r.mock.SetPerson(r.subject); !r.browser {
			account = "has no browser login"
		}
		b.wants(r.name+": browser login", b.signIn(r.name), account)
	}
}

// TestMicrosoftTokensAfterLogout: a logout divides tokens by their real time of issue, not by their backdated iat.
func TestMicrosoftTokensAfterLogout(t *testing.T) {
	at := providertest.StartAs(t, providertest.Microsoft)
	b, _ := startWithProviders(t, []string{"work " + at.Issuer() + " chat"}, nil)
	old := at.IDToken("ann", "chat", time.Now().Add(-time.Minute), nil)
	if code, text := b.post("/v1/api/auth/logout", old, nil); code != http.StatusOK {
		t.Fatal(code, text)
	}
	b.wantsStatus("the token that logged out", old, http.StatusUnauthorized)
	b.wantsStatus("an unused token from before the logout", at.IDToken("ann", "chat", time.Now().Add(-time.Minute), nil), http.StatusUnauthorized)
	b.wantsStatus("a new token", at.IDToken("ann", "chat", time.Now(), nil), http.StatusOK)
}

// deviceLogin is the response of device/start.
type deviceLogin struct {
	Session  string `json:"device_session_id"`
	UserCode string `json:"user_code"`
}

func (b *loginBench) startDevice(provider string) (d deviceLogin) {
	b.Helper()
	_, text := b.post("/v1/api/auth/oidc/device/start", "", map[string]string{"provider": provider})
	if err := json.Unmarshal([]byte(text), &d); err != nil || d.Session == "" {
		b.Fatalf("%s: %s", provider, text)
	}
	return d
}

func (b *loginBench) poll(d deviceLogin) string {
	b.Helper()
	_, text := b.post("/v1/api/auth/oidc/device/poll", "", map[string]string{"device_session_id": d.Session})
	return text
}

func TestGoogleLogins(t *testing.T) {
	at := providertest.StartAs(t, providertest.Google)
	b, _ := startWithProviders(t, []string{"google " + at.URL + " chat device_client=" + providertest.DeviceClientID},
		[]string{"google " + providertest.Secret, "google/device " + providertest.DeviceSecret})
	b.wants("in a browser", b.signIn("google"), `"oidc:google:ann"`)
	noScheme := map[string]any{"iss": strings.TrimPrefix(at.URL, "http://")}
	b.wants("an issuer without its scheme", b.whoIs(at.IDToken("ann", "chat", time.Now(), noScheme)), `"oidc:google:ann"`)

	d := b.startDevice("google")
	b.wants("before the approval", b.poll(d), `"status":"pending"`)
	at.Approve(d.UserCode, "ann")
	b.wants("after the approval", b.poll(d), `"oidc:google:ann"`)
	_, text := b.answer(http.Get(b.url + "/v1/api/auth/login-options"))
	b.wants("client_id is of no use for a direct device login", text, `"direct_provider":false,"server_brokered":true`)
}

// TestSlowDownIsPermanent: each slow_down adds five seconds to all later polls of that login.
func TestSlowDownIsPermanent(t *testing.T) {
	b := newLoginBench(t)
	for name, at := range map[string]*providertest.Provider{"corp": b.corp, "github": b.github} {
		d, other := b.startDevice(name), b.startDevice(name)
		for _, seconds := range []string{"6", "11"} {
			at.SlowDown(d.UserCode)
			b.wants(name, b.poll(d), `"status":"slow_down","interval_seconds":`+seconds+"}")
			b.wants(name, b.poll(d), `"status":"pending","interval_seconds":`+seconds+"}")
		}
		b.wants(name+", another login", b.poll(other), `"interval_seconds":1}`)
	}
}

func (b *loginBench) dialSocket(token string) (*websocket.Conn, *http.Response, error) {
	address := b.url + "/v1/ws"
	if token != "" {
		address += "?token=" + url.QueryEscape(token)
	}
	socket, resp, err := websocket.Dial(b.Context(), address, nil)
	if err == nil {
		b.Cleanup(func() { _ = socket.CloseNow() })
	}
	return socket, resp, err
}

func dialKalam(t *testing.T, c *cluster.Cluster) kalamv1.KalamServiceClient {
	conn, err := grpc.NewClient(c.Gateway.GRPCAddr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return kalamv1.NewKalamServiceClient(conn)
}

// TestUnreachableKeysAreRetryable: no protocol calls a token wrong because its key cannot be fetched.
func TestUnreachableKeysAreRetryable(t *testing.T) {
	at := providertest.Start(t)
	b, c := startWithProviders(t, []string{"corp " + at.URL + " chat"}, nil)
	known := at.Token("ann", "chat", time.Now(), nil)
	b.wantsStatus("at first", known, http.StatusOK)
	at.Rotate()
	at.SetDown(true)
	b.ahead.Add(int64(time.Minute))
	token := at.Token("ann", "chat", time.Now(), nil)

	for _, path := range []string{"/v1/api/sql", "/api/sql", "/v1/api/auth/logout"} {
		if code, text := b.post(path, token, map[string]string{"sql": "SELECT 1"}); code != http.StatusServiceUnavailable {
			t.Errorf("%s: %d %s", path, code, text)
		}
	}
	if code, text := b.post("/v1/api/auth/oidc/exchange-token", "", map[string]string{"token": token}); code != http.StatusServiceUnavailable {
		t.Errorf("exchange-token: %d %s", code, text)
	}
	if _, resp, err := b.dialSocket(token); err == nil || resp == nil || resp.StatusCode != http.StatusServiceUnavailable || resp.Header.Get("Retry-After") != "10" {
		t.Errorf("WebSocket upgrade: %v", err)
	}
	socket, _, err := b.dialSocket("")
	if err != nil {
		t.Fatal(err)
	}
	login := `{"type":"authenticate","method":"jwt","token":"` + token + `","protocol":{"serialization":"json","compression":"none"}}`
	if err := socket.Write(t.Context(), websocket.MessageText, []byte(login)); err != nil {
		t.Fatal(err)
	}
	if _, frame, err := socket.Read(t.Context()); websocket.CloseStatus(err) != websocket.StatusTryAgainLater {
		t.Errorf("WebSocket message: %s, %v", frame, err)
	}
	ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+token)
	if _, err := dialKalam(t, c).Execute(ctx, &kalamv1.ExecuteRequest{Sql: "SELECT 1"}); status.Code(err) != codes.Unavailable {
		t.Errorf("gRPC: %v", err)
	}
	flight, err := flightsql.NewClient(c.Gateway.GRPCAddr().String(), nil, nil, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = flight.Close() }()
	if _, err := flight.Execute(ctx, "SELECT 1"); status.Code(err) != codes.Unavailable {
		t.Errorf("Flight SQL: %v", err)
	}

	b.wantsStatus("a token with a known key", known, http.StatusOK)
	at.SetDown(false)
	b.ahead.Add(int64(time.Minute))
	b.wantsStatus("when the provider is back", token, http.StatusOK)
}

func TestWithdrawnKeyIsRefused(t *testing.T) {
	at := providertest.Start(t)
	b, _ := startWithProviders(t, []string{"corp " + at.URL + " chat"}, nil)
	used, unused := at.Token("ann", "chat", time.Now(), nil), at.Token("bob", "chat", time.Now(), nil)
	b.wantsStatus("at first", used, http.StatusOK)
	at.Withdraw()
	at.Rotate()
	b.ahead.Add(int64(15 * time.Minute))
	b.wantsStatus("a cached token", used, http.StatusUnauthorized)
	b.wantsStatus("an unused token", unused, http.StatusUnauthorized)
	b.wantsStatus("a token with the new key", at.Token("ann", "chat", b.now(), nil), http.StatusOK)
}

// TestWithdrawnKeyEndsOpenConnections: idle connections end too, and those of other providers stay.
func TestWithdrawnKeyEndsOpenConnections(t *testing.T) {
	at, other := providertest.Start(t), providertest.Start(t)
	b, c := startWithProviders(t, []string{"corp " + at.URL + " chat", "other " + other.URL + " chat"}, nil)
	token, unaffected := at.Token("ann", "chat", time.Now(), nil), other.Token("ann", "chat", time.Now(), nil)
	socket, _, err := b.dialSocket(token)
	if err != nil {
		t.Fatal(err)
	}
	run(t, c, "root", "CREATE NAMESPACE app; CREATE USER TABLE app.messages (id BIGINT PRIMARY KEY)")
	client := dialKalam(t, c)
	subscribe := func(token string) kalamv1.KalamService_SubscribeClient {
		ctx := metadata.AppendToOutgoingContext(untilEnded(t), "authorization", "Bearer "+token)
		stream, err := client.Subscribe(ctx, &kalamv1.SubscribeRequest{Sql: "SELECT * FROM app.messages"})
		if err == nil {
			_, err = stream.Recv()
		}
		if err != nil {
			t.Fatal(err)
		}
		return stream
	}
	ending, staying := subscribe(token), subscribe(unaffected)

	at.Withdraw()
	b.ahead.Add(int64(5 * time.Minute))
	for err == nil {
		_, err = ending.Recv()
	}
	if status.Code(err) != codes.Unauthenticated {
		t.Errorf("the subscription ended with %v", err)
	}
	for err = nil; err == nil; {
		_, _, err = socket.Read(untilEnded(t))
	}
	if websocket.CloseStatus(err) != websocket.StatusPolicyViolation {
		t.Errorf("the WebSocket ended with %v", err)
	}
	run(t, c, "oidc:other:ann", "INSERT INTO app.messages VALUES (1)")
	if _, err := staying.Recv(); err != nil {
		t.Errorf("the subscription of another provider: %v", err)
	}
}

// TestOktaAccounts: a user keeps one account across renames, also one that an earlier version keyed by login name.
func TestOktaAccounts(t *testing.T) {
	at := providertest.StartAs(t, providertest.Okta)
	b, c := startWithProviders(t, []string{"corp " + at.Issuer() + " api://default", "corp " + at.Issuer() + " chat"}, nil)
	for _, subject := range []string{"old@example.com", "both@example.com", "00uBoth"} {
		run(t, c, "root", "CREATE USER 'oidc:corp:"+subject+"' WITH OAUTH PROVIDER 'corp' SUBJECT '"+subject+"' ROLE user")
	}
	for _, step := range []struct{ what, uid, loginName, account string }{
		{"a first login", "00uNew", "new@example.com", "00uNew"},
		{"its ID token", "00uNew", "", "00uNew"},
		{"after a rename", "00uNew", "renamed@example.com", "00uNew"},
		{"the next holder of the name", "00uNext", "new@example.com", "00uNext"},

		{"an account of an earlier version", "00uOld", "old@example.com", "old@example.com"},
		{"its ID token", "00uOld", "", "old@example.com"},
		{"after a rename", "00uOld", "older@example.com", "old@example.com"},
		{"the next holder of the name", "00uHeir", "old@example.com", "00uHeir"},

		{"two earlier accounts, by access token", "00uBoth", "both@example.com", "both@example.com"},
		{"two earlier accounts, by ID token", "00uBoth", "", "00uBoth"},
		{"two earlier accounts, after a rename", "00uBoth", "twice@example.com", "both@example.com"},
	} {
		token := at.IDToken(step.uid, "chat", time.Now(), nil)
		if step.loginName != "" {
			token = at.AccessToken(step.uid, "api://default", time.Now(), map[string]any{"sub": step.loginName})
		}
		b.wants(step.what+" of "+step.uid, b.whoIs(token), `"oidc:corp:`+step.account+`"`)
	}
}

package e2e_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/pquerna/otp/totp"

	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// credentialCluster is three members with the portal. Credentials are issued and ended on
// the leader, and used on a follower.
type credentialCluster struct {
	leader, follower *servertest.Harness
	web              map[*servertest.Harness]*httptest.Server
	issuer           *servertest.Issuer
	keyFile          string
	ahead            atomic.Int64 // of the members' clock, in nanoseconds
}

func (c *credentialCluster) now() time.Time       { return time.Now().Add(time.Duration(c.ahead.Load())) }
func (c *credentialCluster) pass(d time.Duration) { c.ahead.Add(int64(d)) }

func startCredentialCluster(t *testing.T, options ...func(*replica.Config)) *credentialCluster {
	c := &credentialCluster{issuer: servertest.NewIssuer(t), keyFile: filepath.Join(t.TempDir(), "keys"), web: map[*servertest.Harness]*httptest.Server{}}
	c.writeKey(t, "")
	var portals []*portal.Portal
	members := servertest.StartCluster(t, 3, func(config *server.Config) {
		p, err := portal.Open(portal.Config{Replica: config.Replica, Logger: config.Logger, Now: c.now, Resolver: servertest.NoRecords{}})
		if err != nil {
			t.Fatal(err)
		}
		portals = append(portals, p)
		config.Portal, config.Now = p, c.now
		config.Auth = servertest.MustAuth(t, server.AuthConfig{
			Keys: []server.Key{servertest.MustKey(t, operatorKey)}, KeyFile: c.keyFile, Now: c.now, Logger: config.Logger,
			OIDC: &server.OIDCConfig{Issuer: c.issuer.URL, Audience: "pemba", Roles: map[string]server.Role{"readers": server.RoleRead}},
		})
	}, options...)
	c.leader, c.follower = members[0], members[1]
	for i, h := range members {
		t.Cleanup(portals[i].Close) // before any member stops: writing the last audit records needs a quorum
		side, err := h.Server.NewHTTP(server.HTTPConfig{})
		if err != nil {
			t.Fatal(err)
		}
		c.web[h] = httptest.NewServer(side)
		c.web[h].Client().CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
		t.Cleanup(func() {
			c.web[h].Close()
			if err := side.Close(); err != nil {
				t.Error(err)
			}
		})
		if h.Replica.Status().Leader {
			c.leader, c.follower = h, members[(i+1)%len(members)]
		}
	}
	testenv.Eventually(t, "the portal is installed", func() bool { return portals[0].Install(t.Context()) == nil })
	return c
}

// writeKey replaces the key file, and advances the clock by the time that members may take
// to notice.
func (c *credentialCluster) writeKey(t *testing.T, line string) {
	_, spare, err := server.NewKey("spare", server.RoleCheck)
	if err == nil {
		err = os.WriteFile(c.keyFile+".new", []byte(spare+"\n"+line+"\n"), 0o600)
	}
	if err == nil {
		err = os.Rename(c.keyFile+".new", c.keyFile)
	}
	if err != nil {
		t.Fatal(err)
	}
	c.pass(2 * time.Second)
}

// credentialWorld is a company in which Bob holds one credential of every kind. He is an
// administrator, an observer of the installation and a user of Modeler.
type credentialWorld struct {
	*testing.T
	*credentialCluster
	company, bob, email string
	ada                 string // session of the other administrator
	device              string // Bob's second session, in which he set up his factor
	recoveryCode        string
	client, secret      string
	keyLine             string
	tokenID, scimID     string

	held    map[credential]string
	streams map[credential]*atomic.Bool // whether each has ended
}

// on returns a client of a member that sends a bearer token, if there is one.
func (w *credentialWorld) on(member *servertest.Harness, token string) *browser {
	b := (&front{T: w.T, client: w.web[member].Client(), url: w.web[member].URL}).browser()
	if token != "" {
		b.header.Set("Authorization", "Bearer "+token)
	}
	return b
}

// do makes a call of the portal on the leader, which must succeed.
func (w *credentialWorld) do(token, method, path, body string) answer {
	w.Helper()
	if !strings.HasPrefix(path, "/") {
		path = "/portal/v1/" + path
	}
	a, _ := w.on(w.leader, token).send(method, path, body)
	if a.status/100 != 2 {
		w.Fatalf("%s %s: %d %s", method, path, a.status, a.body)
	}
	return a
}

func (w *credentialWorld) post(token, path string, pairs ...string) answer {
	w.Helper()
	return w.do(token, http.MethodPost, path, asJSON(w.T, pairs...))
}

// session makes a call that signs in, and returns the session's token.
func (w *credentialWorld) session(path string, pairs ...string) string {
	w.Helper()
	b := w.on(w.leader, "")
	b.must("/portal/v1/"+path, asJSON(w.T, pairs...))
	return b.cookies[sessionCookie]
}

// nested returns a value of a JSON answer.
func (w *credentialWorld) nested(a answer, path ...string) (value any) {
	w.Helper()
	if err := json.Unmarshal([]byte(a.body), &value); err != nil {
		w.Fatal(err)
	}
	for _, name := range path {
		value = value.(map[string]any)[name]
	}
	return value
}

// oauth posts a form to the identity provider as the service.
func (w *credentialWorld) oauth(member *servertest.Harness, path string, form url.Values) answer {
	r := httptest.NewRequestWithContext(w.Context(), http.MethodPost, w.web[member].URL+"/oidc/"+path, strings.NewReader(form.Encode()))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.SetBasicAuth(w.client, w.secret)
	recorder := httptest.NewRecorder()
	w.web[member].Config.Handler.ServeHTTP(recorder, r)
	return answer{recorder.Code, recorder.Body.String()}
}

// authorize returns an authorization code for a session; "": it gets none.
func (w *credentialWorld) authorize(session string) string {
	b := w.on(w.leader, "")
	b.cookies[sessionCookie] = session
	back, err := url.Parse(b.follow("/oidc/authorize?" + url.Values{
		"client_id": {w.client}, "redirect_uri": {serviceCallback}, "response_type": {"code"}, "scope": {"openid offline_access"},
	}.Encode()))
	if err != nil {
		w.Fatal(err)
	}
	return back.Query().Get("code")
}

func (w *credentialWorld) exchange(member *servertest.Harness, code string) answer {
	return w.oauth(member, "oauth/token", url.Values{"grant_type": {"authorization_code"}, "code": {code}, "redirect_uri": {serviceCallback}})
}

func (w *credentialWorld) setPolicy(name string, value any) {
	policies := w.nested(w.do(w.ada, http.MethodGet, "policies", ""), "policies").(map[string]any)
	policies[name] = value
	w.do(w.ada, http.MethodPut, "policies", asValue(w.T, map[string]any{"policies": policies}))
}

func (c *credentialCluster) world(t *testing.T, company string) *credentialWorld {
	w := &credentialWorld{
		T: t, credentialCluster: c, company: company, email: "bob@" + company + ".example",
		held: map[credential]string{}, streams: map[credential]*atomic.Bool{},
	}
	ada := "ada@" + company + ".example"
	founded := w.post(operatorKey, "operator/companies", "name", company, "administratorEmail", ada, "administratorGivenName", "Ada")
	w.ada = w.session("links/redeem", "token", linkIn(founded.field("activationLink")), "password", adasPassword)
	w.post(operatorKey, "operator/subscriptions", "companyId", company, "service", "SERVICE_MODELER", "licences", "5", "ownerEmail", ada)
	b := w.on(c.leader, w.ada)
	w.client, w.secret = b.service(b, nil)
	bob := w.post(w.ada, "users", "email", w.email, "givenName", "Bob")
	w.bob = w.nested(bob, "user", "id").(string)
	w.post(w.ada, "administrators", "userId", w.bob)
	w.post(operatorKey, "operator/operators", "email", w.email, "role", "observer")
	w.post(operatorKey, "operator/operators", "email", ada, "role", "observer") // or she could not reset his credentials
	w.do(w.ada, http.MethodPost, "subscriptions/"+company+"-modeler/users", fmt.Sprintf(`{"members": [{"user": %q}], "role": "user"}`, w.bob))
	w.held[credSession] = w.session("links/redeem", "token", linkIn(bob.field("link")), "password", adasPassword)
	w.issueKeys()
	w.issueTokens()
	w.issueSignIns()
	for stream, of := range map[credential]credential{keyStream: credKey, jwtStream: credJWT, sessionStream: credSession, machineStream: credMachine} {
		w.streams[stream] = w.openWatch(w.held[of], w.nested(founded, "writtenAt", "token").(string))
	}
	return w
}

func (w *credentialWorld) issueKeys() {
	key, line, err := server.NewKey("bob", server.RoleRead)
	if err != nil {
		w.Fatal(err)
	}
	until := w.now().Add(24 * time.Hour)
	w.held[credKey], w.keyLine = key, line+" until="+until.UTC().Format(time.RFC3339)
	w.writeKey(w.T, w.keyLine)
	w.held[credKeySession] = w.session("session/key", "key", key)
	w.held[credJWT] = servertest.SignJWT(w.T, w.issuer.Key, map[string]any{"iss": w.issuer.URL, "aud": "pemba", "sub": "bob", "exp": until.Unix(), "roles": "readers"})
}

func (w *credentialWorld) issueTokens() {
	session := w.held[credSession]
	machine, scim := w.post(session, "me/tokens", "name", "script"), w.post(session, "scim-tokens", "name", "Directory")
	w.held[credMachine], w.tokenID = machine.field("token"), machine.field("id")
	w.held[credScim], w.scimID = scim.field("secret"), w.nested(scim, "token", "id").(string)
	w.held[credInvitation] = linkIn(w.post(session, "users", "email", "cy@"+w.company+".example", "givenName", "Cy").field("link"))
	tokens := w.exchange(w.leader, w.authorize(session))
	w.held[credAccess], w.held[credRefresh] = tokens.field("access_token"), tokens.field("refresh_token")
	w.held[credCode] = w.authorize(session)
}

func (w *credentialWorld) issueSignIns() {
	w.device = w.session("session", "email", w.email, "password", adasPassword)
	w.recoveryCode = w.nested(w.addFactor(), "recoveryCodes").([]any)[0].(string)
	w.held[credTicket] = w.nested(w.post("", "session", "email", w.email, "password", adasPassword), "secondFactor", "ticket").(string)
	w.held[credLink] = linkIn(w.post(w.ada, "users/"+w.bob+"/reset-password").field("link"))
}

func (w *credentialWorld) addFactor() answer {
	code, err := totp.GenerateCode(w.post(w.device, "me/factors/begin", "kind", "code", "password", adasPassword).field("secret"), w.now())
	if err != nil {
		w.Fatal(err)
	}
	return w.post(w.device, "me/factors", "code", code)
}

// openWatch opens a stream on the follower and waits for its first message. The result is
// set when the stream ends.
func (w *credentialWorld) openWatch(token, since string) *atomic.Bool {
	stream, err := v1.NewWatchServiceClient(w.follower.Conn).Watch(servertest.As(w.Context(), token), &v1.WatchRequest{OptionalStartCursor: &v1.ZedToken{Token: since}})
	if err == nil {
		_, err = stream.Recv()
	}
	if err != nil {
		w.Fatal(err)
	}
	var ended atomic.Bool
	var reading sync.WaitGroup
	reading.Go(func() {
		for err == nil {
			_, err = stream.Recv()
		}
		ended.Store(true)
	})
	w.Cleanup(reading.Wait)
	return &ended
}

// works uses a credential on the follower. That consumes tickets and codes.
func (w *credentialWorld) works(c credential) bool {
	if ended := w.streams[c]; ended != nil {
		return !ended.Load()
	}
	held := w.held[c]
	var a answer
	switch c {
	case credKey, credJWT, credKeySession:
		a = w.on(w.follower, held).post("/v1/schema/read", "{}")
	case credTicket:
		a = w.on(w.follower, "").post("/portal/v1/session/second", asJSON(w.T, "ticket", held, "code", w.recoveryCode))
	case credLink, credInvitation:
		a = w.on(w.follower, "").post("/portal/v1/links/inspect", asJSON(w.T, "token", held))
	case credScim:
		a = w.on(w.follower, held).get("/scim/v2/Users")
	case credCode:
		a = w.exchange(w.follower, held)
	case credRefresh:
		a = w.oauth(w.follower, "oauth/token", url.Values{"grant_type": {"refresh_token"}, "refresh_token": {held}})
	default:
		a = w.on(w.follower, held).get("/portal/v1/me")
	}
	if held == "" || a.status >= http.StatusTooManyRequests {
		w.Fatalf("%s %q is neither accepted nor refused: %d %s", c, held, a.status, a.body)
	}
	ok := a.status == http.StatusOK
	if c == credAccess {
		info, said := w.on(w.follower, held).get("/oidc/userinfo"), w.oauth(w.follower, "oauth/introspect", url.Values{"token": {held}})
		if (info.status == http.StatusOK) != ok || (w.nested(said, "active") == true) != ok {
			w.Errorf("the API answers %d, but userinfo %d and introspection %s", a.status, info.status, said.body)
		}
	}
	return ok
}

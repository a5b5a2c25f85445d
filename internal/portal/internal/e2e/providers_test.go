package e2e_test

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// claims are what a provider says in an id token, or beside it.
type claims = map[string]any

// habit is how a product behaves as an OpenID Connect provider, by its documentation.
type habit struct {
	name   string
	enter  string // the issuer as people enter it, after the address of the server
	issuer string // as it calls itself; "": the same
	token  claims // beside the claims that every id token has
	info   claims // of userinfo
	trust  string // of the authenticator, after ADDRESS_TRUST_; "": UNDENIED, as in the console
	rotate bool   // it signs by a key that it published a moment ago
	reason string // why nobody gets in; "": they do
}

const (
	tenant  = "11111111-2222-3333-4444-555555555555"
	another = "99999999-2222-3333-4444-555555555555"
)

// manyGroups are as many as a token of Microsoft Entra ID names; of more it says where to
// ask.
func manyGroups() []string {
	groups := make([]string, 200)
	for i := range groups {
		groups[i] = tenant[:len(tenant)-3] + string(rune('a'+i%26)) + "00"
	}
	return groups
}

// habits use the address ADDRESS, which is of the authenticator's domain.
func habits() []habit {
	entra := claims{"email": "ADDRESS", "preferred_username": "ADDRESS", "tid": tenant, "oid": another, "ver": "2.0"}
	with := func(c claims, more claims) claims {
		out := maps.Clone(c)
		maps.Copy(out, more)
		return out
	}
	entraInfo := claims{"email": "ADDRESS", "name": "P"}
	const unverified, invalid = "the identity provider has not verified the email address", "the id token is not valid"
	return []habit{
		{name: "entra", enter: "/" + tenant + "/v2.0", token: entra, info: entraInfo},
		{name: "entra-by-name", enter: "/acme.onmicrosoft.example/v2.0", issuer: "/" + tenant + "/v2.0", token: entra, info: entraInfo},
		{name: "entra-strict", enter: "/" + tenant + "/v2.0", token: entra, info: entraInfo, trust: "VERIFIED", reason: unverified},
		{name: "entra-edov", enter: "/" + tenant + "/v2.0", token: with(entra, claims{"xms_edov": true}), info: entraInfo, trust: "VERIFIED"},
		{name: "entra-edov-text", enter: "/" + tenant + "/v2.0", token: with(entra, claims{"xms_edov": "1"}), info: entraInfo, trust: "VERIFIED"},
		{name: "entra-not-edov", enter: "/" + tenant + "/v2.0", token: with(entra, claims{"xms_edov": false}), info: entraInfo, reason: unverified},
		{name: "entra-groups", enter: "/" + tenant + "/v2.0", token: with(entra, claims{"groups": manyGroups()}), info: entraInfo},
		{name: "entra-more-groups", enter: "/" + tenant + "/v2.0", token: with(entra, claims{
			"_claim_names": claims{"groups": "src1"}, "_claim_sources": claims{"src1": claims{"endpoint": "https://graph.example/users/" + another + "/getMemberObjects"}},
		}), info: entraInfo},
		// A person who has a tenant of their own gives themselves any address there.
		{name: "entra-shared", enter: "/common/v2.0", issuer: "/{tenantid}/v2.0", token: entra, info: entraInfo, trust: "ALL", reason: unverified},
		{name: "entra-shared-edov", enter: "/organizations/v2.0", issuer: "/{tenantid}/v2.0", token: with(entra, claims{"xms_edov": true}), info: entraInfo},
		{name: "entra-shared-other", enter: "/common/v2.0", issuer: "/{tenantid}/v2.0", token: with(entra, claims{"tid": another, "xms_edov": true, "iss": "ISSUER/" + tenant + "/v2.0"}), reason: invalid},

		{name: "okta", token: claims{"email": "ADDRESS", "groups": []string{"Everyone", "Sales: EMEA"}, "ver": 1, "idp": "00o1"}, info: claims{"email": "ADDRESS", "email_verified": true, "zoneinfo": "Europe/Paris"}, trust: "VERIFIED"},
		{name: "okta-server", enter: "/oauth2/default", token: claims{"email": "ADDRESS", "email_verified": true}, info: claims{"email": "ADDRESS"}, trust: "VERIFIED"},
		{name: "google", token: claims{"email": "ADDRESS", "email_verified": true, "hd": "acme.example", "azp": clientID}, trust: "VERIFIED", rotate: true},
		{name: "keycloak", enter: "/realms/acme", token: claims{"email": "ADDRESS", "email_verified": false, "typ": "ID", "groups": []string{"/sales/emea"}, "realm_access": claims{"roles": []string{"user"}}}, trust: "ALL"},
		{name: "keycloak-strict", enter: "/realms/acme", token: claims{"email": "ADDRESS", "email_verified": false}, reason: unverified},
		{name: "auth0", enter: "", issuer: "/", token: claims{"email": "ADDRESS", "email_verified": true, "nickname": "p", "https://acme.example/groups": []string{"a"}}, trust: "VERIFIED"},
		{name: "gitlab", token: claims{"sub_legacy": "abc", "groups_direct": []string{"acme/team"}}, info: claims{"email": "ADDRESS", "email_verified": true, "groups": []string{"acme", "acme/team"}}, trust: "VERIFIED", rotate: true},
	}
}

// product is a provider with a habit.
type product struct {
	*testing.T
	habit
	address string
	server  *httptest.Server

	mu    sync.Mutex
	keys  []*rsa.PrivateKey // the last one signs
	nonce string
}

func newProduct(t *testing.T, h habit, address string) *product {
	t.Helper()
	p := &product{T: t, habit: h, address: address}
	p.addKey()
	p.server = httptest.NewUnstartedServer(http.HandlerFunc(p.serve))
	p.server.Start()
	t.Cleanup(p.server.Close)
	return p
}

func (p *product) addKey() {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		p.Fatal(err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keys = append(p.keys, key)
}

// said fills in what a habit says.
func (p *product) said(c claims) claims {
	text, err := json.Marshal(c)
	if err != nil {
		p.Error(err)
	}
	out := claims{}
	if err := json.Unmarshal([]byte(strings.NewReplacer("ADDRESS", p.address, "ISSUER", p.server.URL).Replace(string(text))), &out); err != nil {
		p.Error(err)
	}
	if out == nil {
		out = claims{}
	}
	return out
}

func (p *product) serve(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	root := p.server.URL
	published := root + p.enter
	if p.issuer != "" {
		published = root + p.issuer
	}
	var body any
	path := r.URL.Path
	if strings.HasSuffix(path, "/.well-known/openid-configuration") { // also by what it calls itself
		path = "/x/description"
	}
	switch path {
	case "/x/description":
		body = claims{
			"issuer": published, "authorization_endpoint": root + "/x/authorize", "token_endpoint": root + "/x/token", "jwks_uri": root + "/x/keys", "userinfo_endpoint": root + "/x/userinfo",
			"response_types_supported": []string{"code"}, "subject_types_supported": []string{"pairwise"}, "id_token_signing_alg_values_supported": []string{"RS256"},
		}
	case "/x/authorize":
		q := r.URL.Query()
		p.nonce = q.Get("nonce")
		http.Redirect(w, r, q.Get("redirect_uri")+"?"+url.Values{"code": {"c"}, "state": {q.Get("state")}, "session_state": {"s"}}.Encode(), http.StatusFound)
		return
	case "/x/token":
		body = claims{"access_token": "a", "token_type": "Bearer", "expires_in": 300, "id_token": p.token(strings.Replace(published, "{tenantid}", tenant, 1))}
	case "/x/keys":
		set := jose.JSONWebKeySet{}
		for _, k := range p.keys {
			set.Keys = append(set.Keys, jose.JSONWebKey{Key: k.Public(), KeyID: k.N.String()[:8], Use: "sig"})
		}
		body = set
	case "/x/userinfo":
		info := p.said(p.info)
		info["sub"] = "s-" + p.name
		body = info
	default:
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if err := json.NewEncoder(w).Encode(body); err != nil {
		p.Error(err)
	}
}

// token makes an id token.
func (p *product) token(issuer string) string {
	key := p.keys[len(p.keys)-1]
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: jose.JSONWebKey{Key: key, KeyID: key.N.String()[:8]}}, nil)
	if err != nil {
		p.Error(err)
		return ""
	}
	now := time.Now()
	said := claims{"iss": issuer, "aud": clientID, "sub": "s-" + p.name, "iat": now.Unix(), "exp": now.Add(time.Hour).Unix(), "nonce": p.nonce}
	maps.Copy(said, p.said(p.habit.token))
	text, err := jwt.Signed(signer).Claims(said).Serialize()
	if err != nil {
		p.Error(err)
	}
	return text
}

// TestProviders signs people in by the products that companies have.
func TestProviders(t *testing.T) {
	testenv.Long(t, "hashes many passwords")
	f := open(t, true)
	ada := f.ada()
	client := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	for _, h := range habits() {
		domain := h.name + ".example"
		p := newProduct(t, h, "pia@"+domain)
		f.person(ada, p.address, "")
		trust := h.trust
		if trust == "" {
			trust = "UNDENIED"
		}
		ada.must("/portal/v1/authenticators", asValue(t, claims{
			"name": h.name, "issuer": p.server.URL + h.enter, "clientId": clientID, "clientSecret": clientSecret, "domains": []string{domain}, "enabled": true, "addressTrust": "ADDRESS_TRUST_" + trust,
		}))
		enter := func() *browser {
			b := f.browser()
			resp, err := client.Get(b.begin(p.address, ""))
			if err != nil {
				t.Fatal(err)
			}
			back, err := resp.Location()
			if err != nil || resp.Body.Close() != nil {
				t.Fatalf("%s: %d %v", h.name, resp.StatusCode, err)
			}
			if !strings.HasPrefix(back.String(), f.url+portal.CallbackPath) {
				t.Fatalf("%s: sent back to %s", h.name, back)
			}
			b.arrive(back)
			f.pass(10 * time.Second) // visitors are counted
			return b
		}
		who := enter().signedIn()
		if want := p.address; h.reason == "" && who != want || h.reason != "" && who != "" {
			t.Errorf("%s: %q is signed in; refused should it be because %q", h.name, who, h.reason)
		}
		if h.reason != "" {
			f.reasons = append(f.reasons, h.reason)
			continue
		}
		if h.rotate {
			p.addKey()
		}
		if who := enter().signedIn(); who != p.address {
			t.Errorf("%s: at the second time %q is signed in", h.name, who)
		}
	}
	f.kept = append(f.kept, clientSecret)
}

// TestOtherIssuer names what a provider calls itself to a person who enters something else.
func TestOtherIssuer(t *testing.T) {
	f := open(t, true)
	ada := f.ada()
	for name, c := range map[string]struct{ enter, issuer, want string }{
		"another host":   {"/" + tenant, "https://sts.example/" + tenant + "/", "reports the issuer https://sts.example/" + tenant + "/: if that is correct, enter it as the issuer"},
		"another tenant": {"/" + tenant + "/v2.0", "SELF/" + another + "/v2.0", "reports the issuer http://127.0.0.1:"},
		"nothing":        {"", "?", "failed for the identity provider"},
		"a script":       {"", "https://x.example/<script>", "failed for the identity provider"},
	} {
		var server *httptest.Server
		server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(claims{"issuer": strings.Replace(c.issuer, "SELF", server.URL, 1), "authorization_endpoint": server.URL, "token_endpoint": server.URL, "jwks_uri": server.URL})
		}))
		server.Start()
		got := ada.post("/portal/v1/authenticators", asValue(t, claims{"name": "X", "issuer": server.URL + c.enter, "clientId": clientID, "enabled": true}))
		if got.status != http.StatusBadRequest || !strings.Contains(got.field("message"), c.want) {
			t.Errorf("%s: %v", name, got)
		}
		server.Close()
	}
}

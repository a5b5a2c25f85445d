package idp

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/oauth2"
)

// The checks of this file are what OpenID Connect Core 1.0 and Discovery 1.0 ask of
// every provider of the code flow. They speak HTTP without a library, and name the
// section that each follows from.

// plain is a service that speaks the protocol by hand.
type plain struct {
	*house
	meta map[string]any
}

func newPlain(t *testing.T) *plain {
	p := &plain{house: newHouse(t)}
	_, p.meta = p.get("/.well-known/openid-configuration", "")
	p.signIn(p.admin)
	return p
}

// do sends a request and returns the answer, whose body is JSON or nothing.
func (p *plain) do(r *http.Request) (*http.Response, map[string]any) {
	p.t.Helper()
	c := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	resp, err := c.Do(r)
	if err != nil {
		p.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		p.t.Fatal(err)
	}
	var body map[string]any
	if strings.HasPrefix(resp.Header.Get("Content-Type"), "application/json") {
		if err := json.Unmarshal(text, &body); err != nil {
			p.t.Fatalf("%s: %v in %s", r.URL, err, text)
		}
	} else {
		body = map[string]any{"text": string(text)}
	}
	return resp, body
}

func (p *plain) get(path, token string) (*http.Response, map[string]any) {
	p.t.Helper()
	r, err := http.NewRequestWithContext(p.t.Context(), http.MethodGet, p.url+Path+path, nil)
	if err != nil {
		p.t.Fatal(err)
	}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	return p.do(r)
}

func (p *plain) post(address string, form url.Values, change func(r *http.Request)) (*http.Response, map[string]any) {
	p.t.Helper()
	r, err := http.NewRequestWithContext(p.t.Context(), http.MethodPost, address, strings.NewReader(form.Encode()))
	if err != nil {
		p.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if change != nil {
		change(r)
	}
	return p.do(r)
}

func (p *plain) endpoint(name string) string {
	p.t.Helper()
	address, _ := p.meta[name].(string)
	if address == "" {
		p.t.Fatalf("the description has no %s", name)
	}
	return address
}

// asks are the parameters of a request for a sign-in, with changes; "-" leaves one out.
func (p *plain) asks(changes ...string) url.Values {
	q := url.Values{"client_id": {p.client}, "redirect_uri": {p.callback}, "response_type": {"code"}, "scope": {"openid"}, "state": {"st-1"}, "nonce": {"n-1"}}
	for i := 0; i < len(changes); i += 2 {
		if q.Set(changes[i], changes[i+1]); changes[i+1] == "-" {
			q.Del(changes[i])
		}
	}
	return q
}

// answer is with what the browser comes back to the service.
func (p *plain) answer(changes ...string) url.Values {
	p.t.Helper()
	to := p.browser(p.endpoint("authorization_endpoint") + "?" + p.asks(changes...).Encode())
	if !strings.HasPrefix(to.String(), p.callback) {
		p.t.Fatalf("%v: the browser was sent to %s", changes, to)
	}
	return to.Query()
}

// exchange fetches tokens with the secret in the header.
func (p *plain) exchange(code string) (*http.Response, map[string]any) {
	p.t.Helper()
	return p.post(p.endpoint("token_endpoint"), url.Values{"grant_type": {"authorization_code"}, "code": {code}, "redirect_uri": {p.callback}}, p.basic)
}

func (p *plain) basic(r *http.Request) {
	r.SetBasicAuth(url.QueryEscape(p.client), url.QueryEscape(p.secret))
}

// claims signs somebody in and returns what the id token says.
func (p *plain) claims(changes ...string) (claims, tokens map[string]any) {
	p.t.Helper()
	_, tokens = p.exchange(p.answer(changes...).Get("code"))
	raw, _ := tokens["id_token"].(string)
	if _, err := p.party().verifier.Verify(p.t.Context(), raw); err != nil {
		p.t.Fatalf("%v: %v in %v", changes, err, tokens)
	}
	if err := json.Unmarshal(part(p.t, raw, 1), &claims); err != nil {
		p.t.Fatal(err)
	}
	return claims, tokens
}

// TestProfileDiscovery: Discovery, 3 and 4.
func TestProfileDiscovery(t *testing.T) {
	p := newPlain(t)
	lists := map[string][]string{
		"response_types_supported": {"code"}, "grant_types_supported": {"authorization_code", "refresh_token"}, "subject_types_supported": {"public"},
		"id_token_signing_alg_values_supported": {"RS256", "ES256"}, "response_modes_supported": {"query", "fragment", "form_post"},
		"code_challenge_methods_supported": {"S256"}, "scopes_supported": {"openid", "profile", "email", "offline_access"},
		"token_endpoint_auth_methods_supported": {"none", "client_secret_basic", "client_secret_post"},
	}
	for name, want := range lists {
		said, _ := p.meta[name].([]any)
		if len(said) != len(want) || slices.ContainsFunc(want, func(w string) bool { return !slices.Contains(said, any(w)) }) {
			t.Errorf("%s is %v, want %v", name, said, want)
		}
	}
	for name, want := range map[string]any{
		"issuer": p.url + Path, "request_uri_parameter_supported": false, "request_parameter_supported": nil, "claims_parameter_supported": nil,
		"authorization_response_iss_parameter_supported": true, "backchannel_logout_supported": true, "backchannel_logout_session_supported": true,
		"device_authorization_endpoint": nil, "registration_endpoint": nil, "check_session_iframe": nil,
	} {
		if p.meta[name] != want {
			t.Errorf("%s is %v, want %v", name, p.meta[name], want)
		}
	}
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, p.url+MetadataPath, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, other := p.do(r); other["issuer"] != p.meta["issuer"] || other["token_endpoint"] != p.meta["token_endpoint"] {
		t.Errorf("for clients of OAuth it is %v", other)
	}
	_, set := p.get("/keys", "")
	for _, k := range set["keys"].([]any) {
		k := k.(map[string]any)
		if k["kid"] == "" || k["use"] != "sig" || k["alg"] != "RS256" && k["alg"] != "ES256" || k["d"] != nil {
			t.Errorf("a key is published as %v", k)
		}
	}
}

// TestProfileIDToken: Core, 2, 3.1.3.3, 3.1.3.6 and 12.2.
func TestProfileIDToken(t *testing.T) {
	p := newPlain(t)
	said, tokens := p.claims("scope", "openid offline_access")
	sum := sha256.Sum256([]byte(tokens["access_token"].(string)))
	now := float64(time.Now().Unix())
	subject, _ := said["sub"].(string)
	exp, _ := said["exp"].(float64)
	issued, _ := said["iat"].(float64)
	if said["iss"] != p.url+Path || subject == "" || len(subject) > 255 || !slices.Contains(said["aud"].([]any), any(p.client)) || said["nonce"] != "n-1" ||
		said["azp"] != p.client || exp <= now || issued > now+1 || said["auth_time"] == nil || said["at_hash"] != base64.RawURLEncoding.EncodeToString(sum[:16]) {
		t.Errorf("the id token says %v", said)
	}
	if methods, _ := said["amr"].([]any); len(methods) != 1 || methods[0] != "pwd" || said["acr"] != "1" || said["sid"] == nil {
		t.Errorf("how and in which session they signed in is %v, %v, %v", said["amr"], said["acr"], said["sid"])
	}
	if tokens["token_type"] != "Bearer" || tokens["expires_in"] == nil {
		t.Errorf("the answer is %v", tokens)
	}
	if said, _ := p.claims("nonce", "-"); said["nonce"] != nil {
		t.Errorf("a nonce that nobody sent is %v", said["nonce"])
	}
	_, again := p.post(p.endpoint("token_endpoint"), url.Values{"grant_type": {"refresh_token"}, "refresh_token": {tokens["refresh_token"].(string)}}, p.basic)
	var later map[string]any
	if err := json.Unmarshal(part(t, again["id_token"].(string), 1), &later); err != nil {
		t.Fatal(err)
	}
	for _, same := range []string{"iss", "sub", "azp", "auth_time", "sid"} {
		if later[same] != said[same] {
			t.Errorf("after a refresh %s is %v, and was %v", same, later[same], said[same])
		}
	}
}

// TestProfileRequests: Core, 3.1.2.1, 3.1.2.2 and 3.1.2.6, and RFC 6749, 3.1.
func TestProfileRequests(t *testing.T) {
	p := newPlain(t)
	for name, changes := range map[string][]string{
		"plainly": nil, "without a state": {"state", "-"}, "without a nonce": {"nonce", "-"},
		"with what need not be supported": {"display", "page", "ui_locales", "de se", "claims_locales", "se", "acr_values", "1 2", "login_hint", "bob@example.com"},
		"with what nobody knows":          {"extra", "foobar"}, "with scopes that nobody knows": {"scope", "openid address phone something"},
		"by query": {"response_mode", "query"}, "with consent": {"prompt", "consent"},
		"with a claim": {"claims", `{"userinfo":{"name":{"essential":true}}}`},
	} {
		got := p.answer(changes...)
		if got.Get("code") == "" || got.Get("error") != "" || got.Get("iss") != p.url+Path || name != "without a state" && got.Get("state") != "st-1" || name == "without a state" && got.Has("state") {
			t.Errorf("%s: the answer is %v", name, got)
		}
	}
	to := p.browser(p.endpoint("authorization_endpoint") + "?" + p.asks("response_mode", "fragment").Encode())
	if got, err := url.ParseQuery(to.EscapedFragment()); err != nil || got.Get("code") == "" || got.Get("iss") != p.url+Path || to.RawQuery != "" {
		t.Errorf("by fragment: the browser was sent to %s", to)
	}
	for want, changes := range map[string][]string{
		"invalid_request": {"response_type", "-"}, "unsupported_response_type": {"response_type", "id_token"}, "request_not_supported": {"request", "a.b.c"},
		"request_uri_not_supported": {"request_uri", "https://a.example/r"}, "registration_not_supported": {"registration", "{}"},
	} {
		if got := p.answer(changes...); got.Get("error") != want || got.Get("state") != "st-1" || got.Get("iss") != p.url+Path || got.Has("code") {
			t.Errorf("%v: the answer is %v, want %s", changes, got, want)
		}
	}
	for _, changes := range [][]string{{"prompt", "none login"}, {"response_mode", "carrier_pigeon"}, {"scope", "-"}, {"code_challenge", strings.Repeat("x", 43)}} {
		if got := p.answer(changes...); got.Get("error") != "invalid_request" {
			t.Errorf("%v: the answer is %v", changes, got)
		}
	}
	for _, changes := range [][]string{{"redirect_uri", "-"}, {"redirect_uri", "https://other.example/"}, {"redirect_uri", p.callback + "/"}, {"client_id", "-"}, {"client_id", "nobody"}, {"max_age", "soon"}} {
		resp, body := p.get("/authorize?"+p.asks(changes...).Encode(), "")
		if resp.StatusCode != http.StatusBadRequest || resp.Header.Get("Location") != "" {
			t.Errorf("%v: %d %v", changes, resp.StatusCode, body)
		}
	}
	resp, _ := p.post(p.endpoint("authorization_endpoint"), p.asks(), nil)
	if to := resp.Header.Get("Location"); resp.StatusCode != http.StatusFound || !strings.HasPrefix(to, Path+"/continue?") || p.browser(p.url+to).Query().Get("code") == "" {
		t.Errorf("asked by POST it sends to %s", resp.Header.Get("Location"))
	}
}

var hidden = regexp.MustCompile(`name="([a-z_]+)" value="([^"]*)"`)

// TestProfileFormPost: OAuth 2.0 Form Post Response Mode, 2; errors go the same way.
func TestProfileFormPost(t *testing.T) {
	p := newPlain(t)
	follow := func(changes ...string) map[string]string {
		resp, body := p.get("/authorize?"+p.asks(append(changes, "response_mode", "form_post")...).Encode(), "")
		if to := resp.Header.Get("Location"); to != "" {
			resp, body = p.get(strings.TrimPrefix(to, Path), "")
		}
		page, _ := body["text"].(string)
		if resp.StatusCode != http.StatusOK || !strings.Contains(page, `action="`+p.callback+`"`) {
			t.Fatalf("%v: %d %s", changes, resp.StatusCode, page)
		}
		fields := map[string]string{}
		for _, f := range hidden.FindAllStringSubmatch(page, -1) {
			fields[f[1]] = f[2]
		}
		return fields
	}
	if got := follow(); got["code"] == "" || got["state"] != "st-1" || got["iss"] == "" {
		t.Errorf("the form has %v", got)
	}
	if got := follow("response_type", "token"); got["error"] != "unsupported_response_type" || got["state"] != "st-1" {
		t.Errorf("the form of an error has %v", got)
	}
	p.signIn("")
	if got := follow("prompt", "none"); got["error"] != "login_required" {
		t.Errorf("the form for nobody has %v", got)
	}
}

// TestProfileAuthentication: Core, 3.1.2.1 (prompt, max_age, id_token_hint).
func TestProfileAuthentication(t *testing.T) {
	p := newPlain(t)
	start := func(changes ...string) *url.URL {
		return p.browser(p.endpoint("authorization_endpoint") + "?" + p.asks(changes...).Encode())
	}
	first, tokens := p.claims()
	hint := tokens["id_token"].(string)
	p.pass(20 * time.Second) // tokens are judged by the time of this machine: five minutes in all
	for _, changes := range [][]string{{"prompt", "login"}, {"prompt", "select_account"}, {"max_age", "1"}, {"max_age", "0"}} {
		to := start(changes...)
		if to.Path != "/sign-in" {
			t.Errorf("%v: the browser was sent to %s", changes, to)
			continue
		}
		p.pass(2 * time.Second)
		p.signIn(p.admin)
		p.pass(3 * time.Second) // the way back takes a while
		back := p.browser(p.url + to.Query().Get("return_to"))
		_, got := p.exchange(back.Query().Get("code"))
		raw, _ := got["id_token"].(string)
		if raw == "" {
			t.Errorf("%v: after a new sign-in the browser was sent to %s", changes, back)
			continue
		}
		var said map[string]any
		if err := json.Unmarshal(part(t, raw, 1), &said); err != nil {
			t.Fatal(err)
		}
		if said["auth_time"].(float64) <= first["auth_time"].(float64) {
			t.Errorf("%v: they signed in at %v, and before at %v", changes, said["auth_time"], first["auth_time"])
		}
		p.pass(20 * time.Second)
	}
	same, _ := p.claims("max_age", "10000")
	if again, _ := p.claims("prompt", "none", "id_token_hint", hint); again["sub"] != first["sub"] || again["auth_time"] != same["auth_time"] {
		t.Errorf("who is signed in is %v, then %v", same, again)
	}
	if got := p.answer("id_token_hint", "made.up.token"); got.Get("error") != "login_required" {
		t.Errorf("with a hint that is none: %v", got)
	}
	p.signIn("somebody-else")
	if got := p.answer("id_token_hint", hint, "prompt", "none"); got.Get("error") != "login_required" {
		t.Errorf("somebody else is signed in than the hint says: %v", got)
	}
	p.signIn("")
	if got := p.answer("prompt", "none"); got.Get("error") != "login_required" {
		t.Errorf("nobody is signed in: %v", got)
	}
}

// TestProfileTokens: Core, 3.1.3, 9 and RFC 6749, 5.
func TestProfileTokens(t *testing.T) {
	p := newPlain(t)
	resp, tokens := p.exchange(p.answer().Get("code"))
	if resp.StatusCode != http.StatusOK || resp.Header.Get("Cache-Control") != "no-store" || tokens["refresh_token"] != nil {
		t.Errorf("%d %v %v", resp.StatusCode, resp.Header, tokens)
	}
	at := p.endpoint("token_endpoint")
	form := func(code string, more ...string) url.Values {
		f := url.Values{"grant_type": {"authorization_code"}, "code": {code}, "redirect_uri": {p.callback}}
		for i := 0; i < len(more); i += 2 {
			f.Set(more[i], more[i+1])
		}
		return f
	}
	if resp, said := p.post(at, form(p.answer().Get("code"), "client_id", p.client, "client_secret", p.secret), nil); resp.StatusCode != http.StatusOK {
		t.Errorf("with the secret in the form: %d %v", resp.StatusCode, said)
	}
	for name, c := range map[string]struct {
		form   url.Values
		change func(r *http.Request)
		status int
		want   string
	}{
		"without a secret":           {form(p.answer().Get("code"), "client_id", p.client), nil, http.StatusUnauthorized, "invalid_client"},
		"a wrong secret":             {form(p.answer().Get("code")), func(r *http.Request) { r.SetBasicAuth(p.client, "wrong") }, http.StatusUnauthorized, "invalid_client"},
		"a broken header":            {form(p.answer().Get("code")), func(r *http.Request) { r.SetBasicAuth("%zz", "x") }, http.StatusUnauthorized, "invalid_client"},
		"no code":                    {url.Values{"grant_type": {"authorization_code"}}, p.basic, http.StatusBadRequest, "invalid_request"},
		"no grant":                   {url.Values{}, p.basic, http.StatusBadRequest, "invalid_request"},
		"another grant":              {url.Values{"grant_type": {"password"}}, p.basic, http.StatusBadRequest, "unsupported_grant_type"},
		"a verifier of no challenge": {form(p.answer().Get("code"), "code_verifier", oauth2.GenerateVerifier()), p.basic, http.StatusBadRequest, "invalid_request"},
		"a broken refresh":           {url.Values{"grant_type": {"refresh_token"}, "refresh_token": {"x"}}, func(r *http.Request) { r.SetBasicAuth("%zz", "x") }, http.StatusUnauthorized, "invalid_client"},
	} {
		resp, said := p.post(at, c.form, c.change)
		if resp.StatusCode != c.status || said["error"] != c.want || resp.Header.Get("Cache-Control") != "no-store" ||
			(c.status == http.StatusUnauthorized) != strings.HasPrefix(resp.Header.Get("WWW-Authenticate"), "Basic realm=") {
			t.Errorf("%s: %d %v %v", name, resp.StatusCode, said, resp.Header)
		}
	}
	resp, _ = p.get("/oauth/token?"+form("x", "client_id", p.client, "client_secret", p.secret).Encode(), "")
	if resp.StatusCode != http.StatusMethodNotAllowed {
		t.Errorf("secrets in the address are answered with %d", resp.StatusCode)
	}

	// A code that comes twice ends what came of it (RFC 6749, 4.1.2).
	code := p.answer("scope", "openid offline_access").Get("code")
	_, tokens = p.exchange(code)
	if resp, said := p.exchange(code); resp.StatusCode != http.StatusBadRequest || said["error"] != "invalid_grant" {
		t.Errorf("the same code again: %d %v", resp.StatusCode, said)
	}
	refresh := url.Values{"grant_type": {"refresh_token"}, "refresh_token": {tokens["refresh_token"].(string)}}
	if resp, said := p.post(at, refresh, p.basic); said["error"] != "invalid_grant" {
		t.Errorf("what came of a code that was used twice: %d %v", resp.StatusCode, said)
	}
}

// TestProfileUserinfo: Core, 5.3 and 5.4, and RFC 6750, 2 and 3.
func TestProfileUserinfo(t *testing.T) {
	p := newPlain(t)
	at := p.endpoint("userinfo_endpoint")
	names, address := []string{"name", "given_name", "family_name"}, []string{"email", "email_verified"}
	for scope, c := range map[string]struct{ has, not []string }{
		"openid": {nil, slices.Concat(names, address)}, "openid profile": {names, address}, "openid email": {address, names},
		"openid profile email address phone": {slices.Concat(names, address), nil},
	} {
		said, tokens := p.claims("scope", scope)
		access := tokens["access_token"].(string)
		_, header := p.get("/userinfo", access)
		_, posted := p.post(at, nil, func(r *http.Request) { r.Header.Set("Authorization", "bearer "+access) })
		_, body := p.post(at, url.Values{"access_token": {access}}, nil)
		_, told := p.post(p.endpoint("introspection_endpoint"), url.Values{"token": {access}}, p.basic)
		if told["active"] != true || told["scope"] != scope || told["client_id"] != p.client || told["exp"] == nil {
			t.Errorf("%s: the token is told to be %v", scope, told)
		}
		for way, info := range map[string]map[string]any{"by GET": header, "by POST": posted, "in the form": body, "in the id token": said, "told": told} {
			if info["sub"] != p.admin {
				t.Errorf("%s, %s: it is of %v", scope, way, info)
			}
			for _, name := range c.has {
				if info[name] == nil {
					t.Errorf("%s, %s: %s is missing in %v", scope, way, name, info)
				}
			}
			for _, name := range c.not {
				if info[name] != nil {
					t.Errorf("%s, %s: nobody asked for %s in %v", scope, way, name, info)
				}
			}
		}
	}
	_, tokens := p.claims()
	id := tokens["id_token"].(string)
	for name, token := range map[string]string{"no token": "", "made up": "x", "an id token": id} {
		resp, said := p.get("/userinfo", token)
		want := `Bearer realm="pemba"`
		if token != "" {
			want += `, error="invalid_token"`
		}
		if resp.StatusCode != http.StatusUnauthorized || resp.Header.Get("WWW-Authenticate") != want {
			t.Errorf("%s: %d %v %v", name, resp.StatusCode, resp.Header, said)
		}
	}
	if resp, said := p.post(p.endpoint("introspection_endpoint"), url.Values{"token": {id}}, nil); resp.StatusCode != http.StatusUnauthorized || said["error"] != "invalid_client" {
		t.Errorf("nobody asks what a token is: %d %v", resp.StatusCode, said)
	}
	if _, said := p.post(p.endpoint("introspection_endpoint"), url.Values{"token": {id}}, p.basic); said["active"] != false {
		t.Errorf("an id token is told to be %v", said)
	}
}

// TestSealedToken makes an access token as the library would encrypt it, by a key that
// everybody can guess.
func TestSealedToken(t *testing.T) {
	p := newPlain(t)
	sealed, err := guessedKey().Encrypt(tokenID(p.client) + ":" + p.admin)
	if err != nil {
		t.Fatal(err)
	}
	if resp, said := p.get("/userinfo", sealed); resp.StatusCode != http.StatusUnauthorized {
		t.Errorf("it opens %d %v", resp.StatusCode, said)
	}
}

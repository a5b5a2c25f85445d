package sso

import (
	"crypto/ed25519"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

type object = map[string]any

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newKey(t *testing.T) ed25519.PrivateKey {
	_, key, err := ed25519.GenerateKey(nil)
	check(t, err)
	return key
}

func sign(t *testing.T, key ed25519.PrivateKey, issuer string, more object) string {
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: key}, nil)
	check(t, err)
	all := object{"iss": issuer, "sub": "s", "aud": "pemba", "exp": time.Now().AddDate(0, 0, 1).Unix()}
	maps.Copy(all, more)
	token, err := jwt.Signed(signer).Claims(all).Serialize()
	check(t, err)
	return token
}

func TestKeysExpireButSurviveOutages(t *testing.T) {
	var published, down atomic.Value
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		root := "http://" + r.Host
		w.Header().Set("Content-Type", "application/json")
		if r.Method == http.MethodPost && r.FormValue("client_id") == "" { // it ignores the header
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		if slices.Contains(down.Load().([]string), r.URL.Path) {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		_ = json.NewEncoder(w).Encode(object{ // one answer suits every endpoint
			"issuer": root, "authorization_endpoint": root, "token_endpoint": root, "jwks_uri": root + "/keys",
			"id_token_signing_alg_values_supported": []string{"EdDSA"},

			"keys":         []any{object{"kty": "unknown"}, jose.JSONWebKey{Key: published.Load()}},
			"access_token": "a", "id_token": r.FormValue("code"),
		})
	}))
	defer server.Close()
	now := time.Now()
	c := New(Config{Loopback: true, Now: func() time.Time { return now }})
	first, second := newKey(t), newKey(t)
	for _, step := range []struct {
		name             string
		published, signs ed25519.PrivateKey
		down             []string
		want             string
	}{
		{"published", first, first, nil, ""},
		{"keys down", first, first, []string{"/keys"}, ""},
		{"discovery down", first, first, []string{"/keys", "/.well-known/openid-configuration"}, ""},
		{"new key in an outage", second, second, []string{"/keys"}, "outage"},
		{"withdrawn", second, first, nil, "not valid"},
		{"withdrawn before an outage", second, first, []string{"/keys"}, "outage"},
		{"new key", second, second, nil, ""},
	} {
		now = now.Add(time.Hour)
		published.Store(step.published.Public())
		down.Store(step.down)
		token := sign(t, step.signs, server.URL, nil)
		_, err := c.Finish(t.Context(), Provider{Issuer: server.URL, ClientID: "pemba"}, Attempt{}, token)
		if (err == nil) != (step.want == "") || err != nil && !strings.Contains(err.Error(), step.want) {
			t.Errorf("%s: got %v, want %q", step.name, err, step.want)
		}
	}
}

// TestProviderClaims sends no requests: the keys are cached, and there is no userinfo endpoint.
func TestProviderClaims(t *testing.T) {
	const (
		id    = "11111111-2222-3333-4444-555555555555"
		entra = "https://login.example/" + id + "/v2.0"
		other = "https://login.example"
		bea   = "bea@acme.example"
	)
	key := newKey(t)
	c := New(Config{})
	for name, test := range map[string]struct {
		issuer    string
		claims    object
		email     string
		unmanaged bool
	}{
		"no mailbox": {entra, object{"tid": id, "preferred_username": bea}, bea, false},
		"mailbox":    {entra, object{"tid": id, "preferred_username": "b@acme.example", "email": bea}, bea, false},
		"guest":      {entra, object{"tid": id, "preferred_username": bea, "idp": other}, "", false},
		"no tenant":  {entra, object{"preferred_username": bea}, "", false},
		"shared":     {other + "/{tenantid}/v2.0", object{"iss": entra, "tid": id, "preferred_username": bea}, "", false},
		"not Entra":  {other, object{"preferred_username": bea}, "", false},
		"Workspace":  {googleIssuer, object{"email": bea, "hd": "primary.example"}, bea, false},
		"personal":   {googleIssuer, object{"email": bea}, bea, true},
		"Gmail":      {googleIssuer, object{"email": "b@gmail.com"}, "b@gmail.com", false},
	} {
		k := &known{provider: &oidc.Provider{}, issuer: test.issuer, keys: &keyCache{}}
		k.metadata.Algorithms = []string{"EdDSA"}
		k.keys.set([]jose.JSONWebKey{{Key: key.Public()}}, time.Now())
		p := Provider{ClientID: "pemba"}
		token, err := c.verifyToken(t.Context(), p, k, sign(t, key, test.issuer, test.claims))
		check(t, err)
		who, err := c.person(t.Context(), p, k, token, nil)
		check(t, err)
		if who.Email != test.email || who.Unmanaged != test.unmanaged {
			t.Errorf("%s: got %+v", name, who)
		}
		if slices.Contains(k.scopes(), "profile") != (test.issuer == entra) {
			t.Errorf("%s: the scopes are %v", name, k.scopes())
		}
	}
}

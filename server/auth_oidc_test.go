package server_test

import (
	"crypto/ecdsa"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

func TestOIDC(t *testing.T) {
	issuer := servertest.NewIssuer(t)
	claims := func(change map[string]any) map[string]any {
		c := map[string]any{
			"iss": issuer.URL, "aud": "pemba", "sub": "ana", "exp": time.Now().Add(time.Hour).Unix(),
			"realm": map[string]any{"roles": []string{"readers", "others"}},
		}
		for name, value := range change {
			c[name] = value
		}
		return c
	}
	p := servertest.Listen(t, func(c *server.Config) {
		c.Auth = servertest.MustAuth(t, server.AuthConfig{
			Keys: []server.Key{servertest.MustKey(t, "a-key-beside-tokens")},
			OIDC: &server.OIDCConfig{
				Issuer: issuer.URL, Audience: "pemba", Claim: "realm.roles",
				Roles: map[string]server.Role{"checkers": server.RoleCheck, "readers": server.RoleRead, "admins": server.RoleAdmin},
			},
		})
	})
	client := v1.NewSchemaServiceClient(p.Dial(t))
	read := func(token string) error {
		_, err := client.ReadSchema(servertest.As(t.Context(), token), &v1.ReadSchemaRequest{})
		return err
	}
	if err := read("a-key-beside-tokens"); status.Code(err) != codes.NotFound {
		t.Fatalf("the key: %v", err)
	}
	issuer.Down.Store(true)
	good := servertest.SignJWT(t, issuer.Key, claims(nil))
	if err := read(good); status.Code(err) != codes.Unavailable || servertest.RetryDelay(err) <= 0 {
		t.Errorf("while the issuer is down: %v", err)
	}
	if err := read("a-key-beside-tokens"); status.Code(err) != codes.NotFound {
		t.Errorf("keys work while the issuer is down: %v", err)
	}
}

func TestOIDCTokens(t *testing.T) {
	issuer := servertest.NewIssuer(t)
	p := servertest.Listen(t, func(c *server.Config) {
		c.Auth = servertest.MustAuth(t, server.AuthConfig{OIDC: &server.OIDCConfig{
			Issuer: issuer.URL, Audience: "pemba", Claim: "realm.roles",
			Roles: map[string]server.Role{"checkers": server.RoleCheck, "readers": server.RoleRead, "admins": server.RoleAdmin},
		}})
	})
	client := v1.NewSchemaServiceClient(p.Dial(t))
	roles := func(words any) map[string]any { return map[string]any{"realm": map[string]any{"roles": words}} }
	for _, c := range []struct {
		name   string
		change map[string]any
		key    *ecdsa.PrivateKey
		read   codes.Code
		write  codes.Code
		msg    string
	}{
		{name: "reader", change: roles([]string{"readers", "others"}), read: codes.NotFound, write: codes.PermissionDenied, msg: "has the role read"},
		{name: "highest role", change: roles([]string{"checkers", "admins"}), read: codes.NotFound, write: codes.OK},
		{name: "words in a text", change: roles("others readers"), read: codes.NotFound, write: codes.PermissionDenied},
		{name: "checker", change: roles([]string{"checkers"}), read: codes.PermissionDenied, write: codes.PermissionDenied},
		{name: "no known word", change: roles([]string{"others"}), read: codes.PermissionDenied, write: codes.PermissionDenied, msg: "maps to no role"},
		{name: "no claim", read: codes.PermissionDenied, write: codes.PermissionDenied, msg: "maps to no role"},
		{name: "claim of another kind", change: roles(7), read: codes.PermissionDenied, write: codes.PermissionDenied, msg: "maps to no role"},
		{name: "other audience", change: map[string]any{"aud": "others"}, read: codes.PermissionDenied, write: codes.PermissionDenied, msg: "not valid here"},
		{name: "other issuer", change: map[string]any{"iss": "https://example.com"}, read: codes.PermissionDenied, write: codes.PermissionDenied, msg: "not valid here"},
		{name: "expired", change: map[string]any{"exp": time.Now().Add(-time.Hour).Unix()}, read: codes.PermissionDenied, write: codes.PermissionDenied, msg: "expired at"},
		{name: "forged", change: roles([]string{"admins"}), key: servertest.NewECDSA(t), read: codes.PermissionDenied, write: codes.PermissionDenied, msg: "not valid here"},
	} {
		claims := map[string]any{"iss": issuer.URL, "aud": "pemba", "sub": "ana", "exp": time.Now().Add(time.Hour).Unix()}
		for name, value := range c.change {
			claims[name] = value
		}
		key := issuer.Key
		if c.key != nil {
			key = c.key
		}
		ctx := servertest.As(t.Context(), servertest.SignJWT(t, key, claims))
		if _, err := client.ReadSchema(ctx, &v1.ReadSchemaRequest{}); status.Code(err) != c.read {
			t.Errorf("%s reads: %v, want %v", c.name, err, c.read)
		}
		_, err := client.WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: ""})
		if status.Code(err) != c.write || !strings.Contains(status.Convert(err).Message(), c.msg) {
			t.Errorf("%s writes: %v, want %v %q", c.name, err, c.write, c.msg)
		}
	}
}

// TestExpiredTokenOverHTTP checks that an expired token leads to status 401 and the
// right header, so that OAuth clients get a new token.
func TestExpiredTokenOverHTTP(t *testing.T) {
	issuer := servertest.NewIssuer(t)
	w := servertest.StartHTTP(t, server.HTTPConfig{}, func(c *server.Config) {
		c.Auth = servertest.MustAuth(t, server.AuthConfig{OIDC: &server.OIDCConfig{
			Issuer: issuer.URL, Audience: "pemba", Roles: map[string]server.Role{"checkers": server.RoleCheck, "readers": server.RoleRead},
		}})
	})
	for name, c := range map[string]struct {
		role      string
		until     time.Duration
		read      int
		evaluate  int
		challenge string
	}{
		"good":              {"readers", time.Hour, http.StatusNotFound, http.StatusOK, ""},
		"of too low a role": {"checkers", time.Hour, http.StatusForbidden, http.StatusOK, ""},
		"of no role":        {"others", time.Hour, http.StatusForbidden, http.StatusForbidden, ""},
		"expired":           {"readers", -time.Hour, http.StatusUnauthorized, http.StatusUnauthorized, `Bearer realm="pemba", error="invalid_token"`},
	} {
		token := servertest.SignJWT(t, issuer.Key, map[string]any{
			"iss": issuer.URL, "aud": "pemba", "sub": "ana", "exp": time.Now().Add(c.until).Unix(), "roles": []string{c.role},
		})
		for _, q := range []struct {
			path, body string
			want       int
		}{
			{"/v1/schema/read", "{}", c.read},
			{"/access/v1/evaluation", `{"subject":{"type":"user","id":"a"},"action":{"name":"view"},"resource":{"type":"document","id":"a"}}`, c.evaluate},
		} {
			resp, body := w.Do(t, http.MethodPost, q.path, q.body, http.Header{"Content-Type": {"application/json"}, "Authorization": {"Bearer " + token}})
			if got := resp.Header.Get("WWW-Authenticate"); resp.StatusCode != q.want || got != c.challenge {
				t.Errorf("%s: %s %s %s, %q; want %d", name, q.path, resp.Status, body, got, q.want)
			}
		}
	}
}

func TestOIDCAliases(t *testing.T) {
	issuer := servertest.NewIssuer(t)
	internal := httptest.NewServer(issuer.Config.Handler) // its discovery document names issuer.URL
	t.Cleanup(internal.Close)
	p := servertest.Listen(t, func(c *server.Config) {
		c.Auth = servertest.MustAuth(t, server.AuthConfig{OIDC: &server.OIDCConfig{
			Issuer: internal.URL, Aliases: []string{issuer.URL, "alias"},
			Audience: "pemba", Claim: "aud", Roles: map[string]server.Role{"pemba": server.RoleAdmin},
		}})
	})
	client := v1.NewSchemaServiceClient(p.Dial(t))
	for _, c := range []struct {
		iss  string
		key  *ecdsa.PrivateKey
		want codes.Code
	}{
		{internal.URL, issuer.Key, codes.NotFound}, {issuer.URL, issuer.Key, codes.NotFound}, {"alias", issuer.Key, codes.NotFound},
		{"alias/", issuer.Key, codes.PermissionDenied}, {"", issuer.Key, codes.PermissionDenied}, {"alias", servertest.NewECDSA(t), codes.PermissionDenied},
	} {
		token := servertest.SignJWT(t, c.key, map[string]any{"iss": c.iss, "aud": "pemba", "sub": "ana", "exp": time.Now().Add(time.Hour).Unix()})
		if _, err := client.ReadSchema(servertest.As(t.Context(), token), &v1.ReadSchemaRequest{}); status.Code(err) != c.want {
			t.Errorf("iss %q: %v, want %v", c.iss, err, c.want)
		}
	}
}

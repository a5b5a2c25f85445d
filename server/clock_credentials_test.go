package server_test

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// A disputed clock neither accepts nor ends a credential that expires, and retries with one do
// not lock out the client's address.
func TestClockDisputeSuspendsCredentials(t *testing.T) {
	const permanent = "a-key-that-never-expires"
	temporary, line, err := server.NewKey("temporary", server.RoleAdmin)
	if err != nil {
		t.Fatal(err)
	}
	keys := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(keys, []byte(line+" until="+time.Now().Add(time.Hour).UTC().Format(time.RFC3339)+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	issuer := servertest.NewIssuer(t)
	var skew atomic.Int64
	var now func() time.Time // of the member that is starting
	members := servertest.StartCluster(t, 2, func(c *server.Config) {
		c.Now, c.Auth = now, servertest.MustAuth(t, server.AuthConfig{
			Keys: []server.Key{servertest.MustKey(t, permanent)}, KeyFile: keys, Now: now, Logger: c.Logger,
			OIDC: &server.OIDCConfig{Issuer: issuer.URL, Audience: "pemba", Claim: "role", Roles: map[string]server.Role{"reader": server.RoleRead}},
		})
	}, func(c *replica.Config) {
		if now = time.Now; c.Name == "0" {
			now = func() time.Time { return time.Now().Add(time.Duration(skew.Load())) }
		}
		c.Now, c.MaxClockSkew = now, 0
	})
	token := func(lifetime time.Duration) string {
		return servertest.SignJWT(t, issuer.Key, map[string]any{"iss": issuer.URL, "aud": "pemba", "sub": "ana", "role": []string{"reader"}, "exp": time.Now().Add(lifetime).Unix()})
	}
	session, err := portalv1.NewSessionServiceClient(members[1].Conn).SignInWithKey(t.Context(), &portalv1.SignInWithKeyRequest{Key: permanent})
	if err != nil {
		t.Fatal(err)
	}
	valid := map[string]string{"session": session.Token, "OIDC token": token(time.Hour), "temporary key": temporary}
	const accepted = codes.NotFound // there is no schema
	for _, offset := range []time.Duration{24 * time.Hour, -24 * time.Hour, 0} {
		skew.Store(int64(offset))
		for _, h := range members {
			testenv.Eventually(t, "the clocks are compared", func() bool { return (h.Replica.ClockFault() != nil) == (offset != 0) && h.Server.Ready() == nil })
		}
		for i, h := range members {
			expect := func(name, credential string, want codes.Code) {
				t.Helper()
				if _, err := h.Schemas.ReadSchema(servertest.As(t.Context(), credential), &v1.ReadSchemaRequest{}); status.Code(err) != want {
					t.Fatalf("skew %v, member %d, %s: %v, want %v", offset, i, name, err, want)
				}
			}
			if offset == 0 {
				for name, credential := range valid {
					expect(name, credential, accepted)
				}
				continue
			}
			for range 100 {
				expect("expired token", token(-time.Hour), codes.Unavailable)
				for name, credential := range valid {
					expect(name, credential, codes.Unavailable)
				}
			}
			expect("permanent key", permanent, accepted)
			for _, key := range []string{permanent, temporary} {
				if _, err := portalv1.NewSessionServiceClient(h.Conn).SignInWithKey(t.Context(), &portalv1.SignInWithKeyRequest{Key: key}); status.Code(err) != codes.Unavailable {
					t.Errorf("skew %v, member %d, signing in: %v", offset, i, err)
				}
			}
		}
	}
}

package server

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pemba-authz/pemba/internal/backend"
)

// TestTokenCacheEqualsVerification gives two issuers the same seeded history of tokens, key rotations,
// outages and clock changes. One of them caches nothing.
func TestTokenCacheEqualsVerification(t *testing.T) {
	for seed := range uint64(5) {
		runWithIssuer(t, fmt.Sprint("seed ", seed), func(i *rotatingIssuer) {
			random := rand.New(rand.NewPCG(seed, 0))
			var offset time.Duration
			now := func() time.Time { return time.Now().Round(0).Add(offset) }
			cached, err := newIssuer(i.verifier.config, slog.New(slog.DiscardHandler), now, true)
			i.must(err)
			plain, err := newIssuer(i.verifier.config, slog.New(slog.DiscardHandler), now, true)
			i.must(err)
			var tokens []string
			for step := range 400 {
				switch n := random.IntN(20); {
				case n == 0 || len(tokens) == 0:
					notBefore := time.Now().Add(time.Duration(random.IntN(10)) * time.Minute).Unix()
					token := i.sign(i.key, time.Duration(1+random.IntN(120))*time.Minute, fmt.Sprintf(`"sub":"app%d","nbf":%d`, step, notBefore))
					tokens = append(tokens[max(0, len(tokens)-2):], token)
				case n == 1:
					i.key = []string{"old", "new"}[random.IntN(2)]
				case n == 2:
					i.fault = []http.HandlerFunc{http.NotFound, nil, nil}[random.IntN(3)]
				case n == 3:
					offset = -time.Duration(random.IntN(20)) * time.Minute
				case n < 7:
					time.Sleep(time.Duration(random.IntN(10)) * time.Minute)
				}
				token := tokens[random.IntN(len(tokens))]
				got, gotErr := cached.verify(i.Context(), token)
				synctest.Wait()
				want, wantErr := plain.verifyUncached(i.Context(), token)
				synctest.Wait()
				if fmt.Sprint(gotErr) != fmt.Sprint(wantErr) || (gotErr == nil && got.subject != want.Subject) {
					i.Fatalf("step %d: %+v, %v; without the cache: %v", step, got, gotErr, wantErr)
				}
			}
		})
	}
}

func TestInvalidTokensEvictNothing(t *testing.T) {
	runWithIssuer(t, "forged and expired tokens", func(i *rotatingIssuer) {
		token := i.sign("old", time.Hour, `"sub":"app"`)
		first, err := i.verifier.verify(i.Context(), token)
		i.must(err)
		for _, invalid := range []string{i.sign("unknown", time.Hour, `"sub":"app"`), i.sign("old", -time.Hour, `"sub":"app"`), token + "A"} {
			if _, err := i.verifier.verify(i.Context(), invalid); err == nil {
				i.Error("an invalid token was accepted")
			}
		}
		again, err := i.verifier.verify(i.Context(), token)
		i.must(err)
		if i.fetches < 2 || again != first {
			i.Errorf("after %d fetches of the same keys, the token was verified again: %t", i.fetches, again != first)
		}
	})
}

func TestKeyFileAppliesToCachedToken(t *testing.T) {
	runWithIssuer(t, "a subject loses its line", func(i *rotatingIssuer) {
		file := filepath.Join(i.TempDir(), "keys")
		i.must(os.WriteFile(file, []byte("app admin oidc:app\n"), 0o600))
		auth, err := NewAuth(AuthConfig{KeyFile: file, OIDC: &i.verifier.config, Logger: slog.New(slog.DiscardHandler)})
		i.must(err)
		token := i.sign("old", time.Hour, `"sub":"app"`)
		for _, change := range []struct {
			line string
			want Role
		}{{"app admin oidc:app", RoleAdmin}, {"app read oidc:app", RoleRead}, {"other admin oidc:other", RoleNone}} {
			i.must(os.WriteFile(file, []byte(change.line+"\n"), 0o600))
			time.Sleep(time.Minute)
			for range 3 {
				id, _ := auth.identify(context.WithValue(i.Context(), backend.CallKey{}, &backend.Call{}), token)
				if id.Role != change.want {
					i.Errorf("with the line %q, the role is %v", change.line, id.Role)
				}
			}
		}
	})
}

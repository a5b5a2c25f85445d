package server_test

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

func TestKeyFileWithFaults(t *testing.T) {
	line := func(name string) string {
		return fmt.Sprintf("%s admin sha256:%x\n", name, sha256.Sum256([]byte(name)))
	}
	a, b, c, d := line("a"), line("b"), line("c"), line("d")
	const jwt = "reports check oidc:ana types=user\n"
	before := a + b + jwt + c
	typo := strings.Replace(d, "admin", "amdin", 1)

	issuer := servertest.NewIssuer(t)
	file := keyFileWith(t, before)
	clock := &servertest.ManualClock{At: time.Now().Add(time.Second)}
	var auth *server.Auth
	h := servertest.Start(t, func(c *server.Config) {
		oidc := &server.OIDCConfig{Issuer: issuer.URL, Audience: "pemba", Roles: map[string]server.Role{"admins": server.RoleAdmin}}
		auth = servertest.MustAuth(t, server.AuthConfig{KeyFile: file, OIDC: oidc, Now: clock.Now, Logger: slog.New(slog.DiscardHandler)})
		c.Auth = auth
	})
	tokens := map[string]string{"a": "a", "b": "b", "c": "c", "d": "d"}
	for _, subject := range []string{"ana", "eve"} {
		claims := map[string]any{"iss": issuer.URL, "aud": "pemba", "sub": subject, "exp": time.Now().Add(time.Hour).Unix(), "roles": "admins"}
		tokens[subject] = servertest.SignJWT(t, issuer.Key, claims)
	}
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		clock.Move(10 * time.Second)
		server.ReloadWarning(auth, server.Certificates{}) // reads the file
	}
	admitted := func() string {
		var admins []string
		for _, name := range []string{"a", "b", "c", "d", "ana", "eve"} {
			_, err := h.Permissions.CheckPermission(servertest.As(t.Context(), tokens[name]), servertest.ViewRequest("plan", "ana"))
			if status.Code(err) == codes.FailedPrecondition { // admitted: there is no schema
				admins = append(admins, name)
			}
		}
		return strings.Join(admins, " ")
	}
	for _, step := range []struct {
		name, text string
		admins     string // ana is never one
		valid      bool
	}{
		{"removed, beside a typo", a + jwt + c + typo, "a c eve", false},
		{"removed, beside a typo without a newline", a + b + jwt + strings.TrimSpace(typo), "a b eve", false},
		{"removed, beside a comment that is not UTF-8", "# J\xf8rn\n" + a + jwt + c, "a c eve", false},
		{"removed, and cut off", b + jwt + c[:30], "b c eve", false},
		{"removed, without a newline", a + jwt + strings.TrimSpace(b), "a b eve", true},
		{"all removed", "# none\n" + jwt, "eve", true},
		{"conflicting lines", before + strings.TrimSpace(b) + " types=user\n", "a c eve", false},
		{"only a typo", typo, "eve", false},
		{"invalid option of a subject", a + "reports check oidc:ana type=user\n", "a eve", false},
		{"invalid subject", a + "reports check odic:ana\n", "a eve", false},
		{"invalid line of a new subject", before + "eve chek oidc:eve\n", "a b c", false},
		{"empty", "", "a b c eve", false},
		{"no key file", "\x00\x00\x00", "a b c eve", false},
		{"cut off in a name", a + b[:1], "a b c eve", false},
		{"cut off before a scope, or edited", a + b + "reports check oidc:ana", "a b eve", false},
		{"cut off in a new line", a + d[:40], "a b c eve", false},
	} {
		write(before)
		write(step.text)
		warning := server.ReloadWarning(auth, server.Certificates{})
		if got := admitted(); got != step.admins || (warning == "") != step.valid {
			t.Errorf("%s: admits %q, want %q; warning %q", step.name, got, step.admins, warning)
		}
	}

	write(before)
	write("")
	for _, want := range []string{"a b c eve", "ana eve"} { // after 6 and 12 seconds; JWTs keep the issuer's roles
		clock.Move(6 * time.Second)
		server.ReloadWarning(auth, server.Certificates{})
		if got := admitted(); got != want {
			t.Errorf("a file that stays empty admits %q, want %q", got, want)
		}
	}
}

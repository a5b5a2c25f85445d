package servertest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/server"
)

// As adds a token to the calls of a context.
func As(ctx context.Context, token string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+token)
}

// MustKey returns the preshared key with a text.
func MustKey(t *testing.T, text string) server.Key {
	t.Helper()
	k, err := server.PlainKey(text)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// MustAuth returns the authenticator of a valid configuration.
func MustAuth(t *testing.T, c server.AuthConfig) *server.Auth {
	t.Helper()
	a, err := server.NewAuth(c)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// WithKeys configures preshared keys.
func WithKeys(t *testing.T, texts ...string) func(*server.Config) {
	var keys []server.Key
	for _, text := range texts {
		keys = append(keys, MustKey(t, text))
	}
	return func(c *server.Config) { c.Auth = MustAuth(t, server.AuthConfig{Keys: keys}) }
}

// TeamKeys creates an admin key for each scope. It returns their contexts and the setting
// that makes a server accept them.
func TeamKeys(t testing.TB, scopes ...string) ([]context.Context, func(*server.Config)) {
	t.Helper()
	var callers []context.Context
	var lines []byte
	for i, words := range scopes {
		key, line, err := server.NewKey(fmt.Sprint("team", i), server.RoleAdmin)
		if err != nil {
			t.Fatal(err)
		}
		callers = append(callers, As(t.Context(), key))
		lines = fmt.Appendln(lines, line, words)
	}
	file := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(file, lines, 0o600); err != nil {
		t.Fatal(err)
	}
	return callers, func(c *server.Config) {
		var err error
		if c.Auth, err = server.NewAuth(server.AuthConfig{KeyFile: file, Logger: c.Logger}); err != nil {
			t.Fatal(err)
		}
	}
}

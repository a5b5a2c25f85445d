package server_test

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

const (
	keyOf15 = "123456789012345"
	keyOf16 = "1234567890123456"
	keyOf31 = keyOf15 + keyOf16
	keyOf32 = keyOf16 + keyOf16
)

// sharedAddress is a new server with every kind of key, whose clients all have one address.
type sharedAddress struct {
	t              *testing.T
	conn           grpc.ClientConnInterface
	clock          *servertest.ManualClock
	generated, jwt string
}

func newSharedAddress(t *testing.T, proxies ...netip.Prefix) *sharedAddress {
	s := &sharedAddress{t: t, clock: &servertest.ManualClock{At: time.Now()}}
	generated, line, err := server.NewKey("generated", server.RoleRead)
	if err != nil {
		t.Fatal(err)
	}
	s.generated = generated
	issuer := servertest.NewIssuer(t)
	s.jwt = servertest.SignJWT(t, issuer.Key, map[string]any{
		"iss": issuer.URL, "aud": "pemba", "sub": "ana", "roles": "reader", "exp": time.Now().Add(time.Hour).Unix(),
	})
	auth := server.AuthConfig{
		KeyFile: filepath.Join(t.TempDir(), "keys"), Now: s.clock.Now,
		OIDC: &server.OIDCConfig{Issuer: issuer.URL, Audience: "pemba", Roles: map[string]server.Role{"reader": server.RoleRead}},
	}
	if err := os.WriteFile(auth.KeyFile, []byte(line), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{keyOf15, keyOf16, keyOf31, keyOf32} {
		auth.Keys = append(auth.Keys, servertest.MustKey(t, key))
	}
	s.conn = servertest.Listen(t, func(c *server.Config) {
		c.Auth = servertest.MustAuth(t, auth)
		c.TrustedProxies = proxies
	}).Dial(t)
	return s
}

func (s *sharedAddress) ask(token string) error {
	_, err := v1.NewSchemaServiceClient(s.conn).ReadSchema(servertest.As(s.t.Context(), token), &v1.ReadSchemaRequest{})
	return err
}

// fail sends 100 wrong tokens, of which so many are different. format turns a number into a token.
func (s *sharedAddress) fail(format string, different int) {
	s.t.Helper()
	var err error
	for i := range 100 {
		err = s.ask(fmt.Sprintf(format, i%different))
	}
	if status.Code(err) != codes.ResourceExhausted || servertest.RetryDelay(err) <= 0 {
		s.t.Errorf("after many wrong tokens: %v (retry in %v)", err, servertest.RetryDelay(err))
	}
}

func (s *sharedAddress) accepts(tokens ...string) {
	s.t.Helper()
	for _, token := range tokens {
		if err := s.ask(token); status.Code(err) != codes.NotFound { // there is no schema
			s.t.Errorf("%.40s: %v, want it accepted", token, err)
		}
	}
}

// conceals requires that valid keys get exactly the answer of a wrong one.
func (s *sharedAddress) conceals(keys ...string) {
	s.t.Helper()
	want := s.ask("wrong")
	for _, key := range keys {
		if err := s.ask(key); fmt.Sprint(err) != fmt.Sprint(want) {
			s.t.Errorf("%s: %v, want %v", key, err, want)
		}
	}
}

func TestInvalidKeyLocksOutNobody(t *testing.T) {
	s := newSharedAddress(t)
	s.fail("revoked-%d", 5)
	s.fail("a-longer-revoked-key-%d", 5)
	s.fail("a.new-jwt-for-each-request.%032d", 100)
	s.accepts(keyOf15, keyOf16, keyOf31, keyOf32, s.generated, s.jwt)
}

func TestGuessesAreLimited(t *testing.T) {
	t.Run("unknown address", func(t *testing.T) {
		s := newSharedAddress(t)
		s.fail("%031d", 100)
		s.conceals(keyOf15, keyOf16, keyOf31)
		s.clock.Move(time.Second)
		if err := s.ask("one-more"); status.Code(err) != codes.PermissionDenied {
			t.Errorf("the guess of the next second: %v", err)
		}
		s.conceals(keyOf15, keyOf31)
		s.clock.Move(time.Second)
		s.accepts(keyOf15)
	})
	t.Run("address with a valid key", func(t *testing.T) {
		s := newSharedAddress(t)
		s.fail("guess-%d", 100)
		s.accepts(keyOf32, s.generated, s.jwt, keyOf16, keyOf15)
	})
	t.Run("trusted proxy", func(t *testing.T) {
		s := newSharedAddress(t, netip.MustParsePrefix("127.0.0.1/32"))
		s.fail("guess-%d", 100)
		s.accepts(keyOf15)
	})
}

func TestGuessesAtSignIn(t *testing.T) {
	s := newSharedAddress(t)
	signIn := func(key string) codes.Code {
		_, err := portalv1.NewSessionServiceClient(s.conn).SignInWithKey(t.Context(), &portalv1.SignInWithKeyRequest{Key: key})
		return status.Code(err)
	}
	s.fail("revoked-%d", 1)
	if code := signIn(keyOf15); code != codes.OK {
		t.Errorf("beside a revoked key: %v", code)
	}
	s = newSharedAddress(t)
	for i := range 20 {
		signIn(fmt.Sprint("guess-", i))
	}
	if code := signIn(keyOf15); code != codes.ResourceExhausted {
		t.Errorf("a short key after guesses: %v", code)
	}
	if code := signIn(s.generated); code != codes.OK {
		t.Errorf("a generated key after guesses: %v", code)
	}
}

func TestGuessableKeyIgnoresRole(t *testing.T) {
	for text, want := range map[string]bool{keyOf31: true, "admin=" + keyOf31: true, "admin=" + keyOf32: false, "x=" + keyOf31: false} {
		if got := server.GuessableKey(text); got != want {
			t.Errorf("%s: got %t, want %t", text, got, want)
		}
	}
}

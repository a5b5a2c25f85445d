package server

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
)

const rotatingURL = "http://issuer.test"

// rotatingIssuer publishes one key. It is its own transport, so that time can be simulated.
type rotatingIssuer struct {
	*testing.T
	verifier *issuer
	log      bytes.Buffer

	key         string
	fault       http.HandlerFunc // answers instead of the key set
	noDiscovery bool
	fetches     int
}

func keyNamed(name string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(name))
	return ed25519.NewKeyFromSeed(seed[:])
}

func (i *rotatingIssuer) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	switch {
	case r.URL.Path == "/keys" && i.fault != nil:
		i.fetches++
		i.fault(w, r)
	case r.URL.Path == "/keys":
		i.fetches++
		key := jose.JSONWebKey{Key: keyNamed(i.key).Public(), KeyID: i.key}
		apiconv.WriteJSON(w, http.StatusOK, map[string]any{"keys": []any{map[string]string{"kty": "future"}, key}})
	case i.noDiscovery:
		w.WriteHeader(http.StatusBadGateway)
	default:
		apiconv.WriteJSON(w, http.StatusOK, map[string]any{
			"issuer": rotatingURL, "jwks_uri": rotatingURL + "/keys", "id_token_signing_alg_values_supported": []string{"EdDSA"},
		})
	}
	return w.Result(), nil
}

func (i *rotatingIssuer) must(err error) {
	i.Helper()
	if err != nil {
		i.Fatal(err)
	}
}

// sign returns a token with further claims, which are members of a JSON object.
func (i *rotatingIssuer) sign(key string, lifetime time.Duration, claims string) string {
	i.Helper()
	private := jose.JSONWebKey{Key: keyNamed(key), KeyID: key}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: private}, nil)
	i.must(err)
	signed, err := signer.Sign(fmt.Appendf(nil, `{"iss":%q,"aud":"pemba","exp":%d,%s}`, rotatingURL, time.Now().Add(lifetime).Unix(), claims))
	i.must(err)
	token, err := signed.CompactSerialize()
	i.must(err)
	return token
}

// expect verifies a token that is signed with a key.
func (i *rotatingIssuer) expect(key string, want error) {
	i.Helper()
	token := i.sign(key, time.Minute, `"sub":"app"`)
	ctx, cancel := context.WithTimeout(i.Context(), 5*time.Second)
	defer cancel()
	_, err := i.verifier.verify(ctx, token)
	if !errors.Is(err, want) || (want == nil && ctx.Err() != nil) {
		i.Errorf("key %s: %v (deadline: %v), want %v", key, err, ctx.Err(), want)
	}
	synctest.Wait()
}

// runWithIssuer runs a subtest with a verifier that knows the key "old".
func runWithIssuer(t *testing.T, name string, test func(*rotatingIssuer)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			i := &rotatingIssuer{T: t, key: "old"}
			config := OIDCConfig{Issuer: rotatingURL, Audience: "pemba", Client: &http.Client{Transport: i}}
			var err error
			i.verifier, err = newIssuer(config, slog.New(slog.NewTextHandler(&i.log, nil)), time.Now, true)
			i.must(err)
			i.expect("old", nil)
			test(i)
		})
	})
}

func TestOIDCKeyRotation(t *testing.T) {
	runWithIssuer(t, "a new key works at once", func(i *rotatingIssuer) {
		i.key = "new"
		i.expect("new", nil)
		i.expect("old", errWrongToken)
	})
	runWithIssuer(t, "withdrawn on a busy node", func(i *rotatingIssuer) {
		i.key = "new"
		time.Sleep(jwksRenewAfter)
		i.expect("old", nil)
		i.expect("old", errWrongToken)
	})
	runWithIssuer(t, "withdrawn on a quiet node, without discovery", func(i *rotatingIssuer) {
		i.key = "new"
		i.noDiscovery = true
		time.Sleep(time.Hour)
		i.expect("old", errWrongToken)
	})
	runWithIssuer(t, "all keys withdrawn", func(i *rotatingIssuer) {
		i.fault = func(w http.ResponseWriter, _ *http.Request) {
			apiconv.WriteText(w, http.StatusOK, []byte(`{"keys":[]}`))
		}
		time.Sleep(time.Hour)
		i.expect("old", errWrongToken)
	})
	runWithIssuer(t, "unknown keys cause few fetches", func(i *rotatingIssuer) {
		for n := range 50 {
			i.expect(fmt.Sprint(n), errWrongToken)
		}
		if i.fetches != 1+oidcBurst {
			i.Errorf("%d fetches", i.fetches)
		}
		i.key = "new"
		time.Sleep(oidcRetry)
		i.expect("new", nil)
	})
}

func TestOIDCOutage(t *testing.T) {
	for name, fault := range map[string]http.HandlerFunc{
		"error":      http.NotFound,
		"page":       func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "maintenance", http.StatusOK) },
		"other JSON": func(w http.ResponseWriter, _ *http.Request) { apiconv.WriteJSON(w, http.StatusOK, struct{}{}) },
		"hang":       func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
	} {
		runWithIssuer(t, name, func(i *rotatingIssuer) {
			i.key = "new"
			i.fault = fault
			for range 2 {
				time.Sleep(24 * time.Hour)
				for range 20 {
					i.expect("old", nil)
					i.expect("new", errIssuerUnavailable)
				}
			}
			if i.fetches != 3 || strings.Count(i.log.String(), "issuer is unavailable") != 1 {
				i.Errorf("%d fetches, and the log:\n%s", i.fetches, &i.log)
			}
			i.fault = nil
			time.Sleep(oidcRetry)
			i.expect("new", nil)
			i.expect("old", errWrongToken)
			if !strings.Contains(i.log.String(), "available again") {
				i.Errorf("the log lacks the recovery:\n%s", &i.log)
			}
		})
	}
}

package idp

import (
	"crypto/sha256"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/zitadel/oidc/v3/pkg/oidc"

	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/portal/internal/portaltest"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func (h *house) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// remembered returns nil if the provider does not remember the token.
func (h *house) remembered(token string) *verifiedToken {
	verified, _ := h.provider.verified.Get(sha256.Sum256([]byte(token)))
	return verified
}

func TestRememberedTokenEndsAtOnce(t *testing.T) {
	for name, happen := range map[string]func(h *house, token string){
		"expiry": func(h *house, token string) { // the library reads the real clock, so the token ages instead
			h.remembered(token).claims.Expiration = oidc.FromTime(time.Now().Add(-time.Second))
		},
		"key rotated and retired": func(h *house, token string) {
			for _, d := range []time.Duration{keyTime - keyNotice + time.Minute, keyNotice} {
				h.pass(d)
				_, err := h.provider.Caller(h.t.Context(), token)
				h.must(err)
			}
			h.pass(keyNotice + time.Minute)
		},
		"keys replaced": func(h *house, _ string) {
			operators := portaltest.Operators(h.portal)
			ctx := portal.WithCaller(h.t.Context(), &portal.Caller{Operator: "ops", Admin: true})
			_, err := operators.ReplaceSigningKeys(ctx, &portalv1.ReplaceSigningKeysRequest{})
			h.must(err)
		},
		"other keys stored, as by a restore": func(h *house, _ string) {
			vault := h.portal.Vault()
			version, err := vault.Get(h.t.Context(), keysName(jose.RS256), &signingKeys{})
			h.must(err)
			key, err := newKey(jose.RS256, h.clock().Add(-time.Hour))
			h.must(err)
			h.must(vault.Put(h.t.Context(), keysName(jose.RS256), signingKeys{[]storedKey{key}}, version))
		},
		"sign-out": func(h *house, _ string) {
			h.must(h.signOut(h.t.Context(), &portal.Caller{Session: "1"}))
		},
		"deactivation": func(h *house, _ string) {
			h.change(store.Create, "company:acme#deactivated@user:"+h.admin)
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHouse(t)
			h.signIn(h.admin)
			token := h.tokens(h.party()).AccessToken
			for range 2 {
				_, err := h.provider.Caller(t.Context(), token)
				h.must(err)
			}
			if h.remembered(token) == nil {
				t.Fatal("the token is not remembered")
			}
			happen(h, token)
			if caller, err := h.provider.Caller(t.Context(), token); err == nil {
				t.Errorf("the token still acts as %+v", caller)
			}
		})
	}
}

func TestInvalidTokensAreNotRemembered(t *testing.T) {
	h := newHouse(t)
	h.signIn(h.admin)
	expectRefused := func(name, token string) {
		t.Helper()
		if _, err := h.provider.Caller(t.Context(), token); err == nil {
			t.Errorf("the %s token is accepted", name)
		}
		if h.remembered(token) != nil {
			t.Errorf("the %s token is remembered", name)
		}
	}
	valid := h.tokens(h.party()).AccessToken
	unused := h.tokens(h.party()).AccessToken
	_, err := h.provider.Caller(t.Context(), valid)
	h.must(err)
	expectRefused("forged", valid[:len(valid)-6]+"AAAAAA")
	h.must(h.signOut(t.Context(), &portal.Caller{Session: "1"}))
	expectRefused("signed-out", unused)
}

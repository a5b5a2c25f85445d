package idp

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"golang.org/x/oauth2"

	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// TestTwoTabs refreshes with one token several times at once, as the tabs of a browser
// do: each gets tokens, the same next one, and the sign-in goes on.
func TestTwoTabs(t *testing.T) {
	for name, stored := range map[string]bool{"begun here": false, "begun by the version before": true} {
		t.Run(name, func(t *testing.T) {
			h := newHouse(t)
			p := h.party()
			h.signIn(h.admin)
			first := h.tokens(p).RefreshToken
			if stored {
				h.rewriteFamily(func(f map[string]any) { delete(f, "seed"); delete(f, "methods") })
			}
			type result struct {
				token *oauth2.Token
				err   error
			}
			results := make(chan result)
			const tabs = 4
			for range tabs {
				go func() {
					token, err := p.TokenSource(t.Context(), &oauth2.Token{RefreshToken: first}).Token()
					results <- result{token, err}
				}()
			}
			next := map[string]bool{}
			for range tabs {
				r := <-results
				if r.err != nil {
					t.Fatal(r.err)
				}
				next[r.token.RefreshToken] = true
			}
			if len(next) != 1 {
				t.Errorf("the tabs got %d different tokens", len(next))
			}
			for token := range next {
				if _, err := p.TokenSource(t.Context(), &oauth2.Token{RefreshToken: token}).Token(); err != nil {
					t.Errorf("the sign-in does not go on: %v", err)
				}
			}
			h.pass(refreshGrace + time.Second)
			_, err := p.TokenSource(t.Context(), &oauth2.Token{RefreshToken: first}).Token()
			refused(t, err, "invalid_grant")
		})
	}
}

// rewriteFamily changes what is kept of the refresh tokens, as another version would
// have written it.
func (h *house) rewriteFamily(change func(f map[string]any)) {
	h.t.Helper()
	var all []portal.Kept
	for k, err := range h.provider.store.vault.All(h.t.Context(), "family/") {
		if err != nil {
			h.t.Fatal(err)
		}
		all = append(all, k)
	}
	for _, k := range all {
		var f map[string]any
		if err := k.Read(&f); err != nil {
			h.t.Fatal(err)
		}
		change(f)
		if err := h.provider.store.vault.Put(h.t.Context(), k.Name, f, k.Version); err != nil {
			h.t.Fatal(err)
		}
	}
}

// TestStoredKeys serves with the keys that the version before has made, and signs as
// before for the clients that it has stored.
func TestStoredKeys(t *testing.T) {
	h := newHouse(t)
	key, err := newKey("ES256", h.clock().Add(-time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	if err := h.provider.store.vault.Put(t.Context(), "keys", map[string]any{"keys": []any{map[string]any{"id": "before", "from": key.From, "private": key.Private}}}, 0); err != nil {
		t.Fatal(err)
	}
	h.storedClient(func(d map[string]any) { delete(d, "algorithm") })
	p := h.party()
	h.signIn(h.admin)
	if header := h.header(h.tokens(p)); header["alg"] != "ES256" || header["kid"] != "before" {
		t.Errorf("the id token has the header %v", header)
	}
}

// header returns the header of an id token that the client has verified.
func (h *house) header(tokens *oauth2.Token) (out map[string]any) {
	h.t.Helper()
	raw, _ := tokens.Extra("id_token").(string)
	if _, err := h.party().verifier.Verify(h.t.Context(), raw); err != nil {
		h.t.Fatal(err)
	}
	if err := json.Unmarshal(part(h.t, raw, 0), &out); err != nil {
		h.t.Fatal(err)
	}
	return out
}

// part returns one of the three parts of a token.
func part(t *testing.T, token string, n int) []byte {
	t.Helper()
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		t.Fatalf("%q is not a signed token", token)
	}
	text, err := base64.RawURLEncoding.DecodeString(parts[n])
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// storedClient changes the document of the client, as another version would have
// written it.
func (h *house) storedClient(change func(d map[string]any)) {
	h.t.Helper()
	snap, err := h.replica.Snapshot(h.t.Context(), replica.Consistency{Mode: replica.FullyConsistent})
	if err != nil {
		h.t.Fatal(err)
	}
	defer snap.Close()
	key := "portal/c/acme/client/" + h.client
	doc, ok, err := snap.Document(key)
	if err != nil || !ok {
		h.t.Fatalf("%s: %t %v", key, ok, err)
	}
	var d map[string]any
	if err := json.Unmarshal([]byte(doc.Value), &d); err != nil {
		h.t.Fatal(err)
	}
	change(d)
	text, err := json.Marshal(d)
	if err != nil {
		h.t.Fatal(err)
	}
	tx := store.Transaction{Documents: []store.DocumentUpdate{{Key: key, Class: store.ClassOpen, Value: text}}}
	if _, err := h.replica.Propose(h.t.Context(), replica.Proposal{Tx: tx}); err != nil {
		h.t.Fatal(err)
	}
}

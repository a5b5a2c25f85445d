package sso

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
)

var (
	errKeysUnavailable = errors.New("the signing keys cannot be fetched")
	errSignature       = errors.New("no published key matches the signature")
)

// algorithms are the asymmetric ones.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512,
	jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// signingAlgorithms returns the algorithms that the provider publishes; none means RS256.
func (k *known) signingAlgorithms() []string {
	return slices.DeleteFunc(slices.Clone(k.metadata.Algorithms), func(name string) bool {
		return !slices.Contains(algorithms, jose.SignatureAlgorithm(name))
	})
}

// keyCache has the signing keys that a provider published last. It outlives the provider's
// metadata, so that an outage does not discard them.
type keyCache struct {
	mu   sync.Mutex
	keys []jose.JSONWebKey
	read time.Time
}

func (s *keyCache) get() ([]jose.JSONWebKey, time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keys, s.read
}

func (s *keyCache) set(keys []jose.JSONWebKey, read time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keys = keys
	s.read = read
}

// signatureCheck is the oidc.KeySet for one token.
type signatureCheck struct {
	client   *Client
	provider *known
	outage   bool // the keys could not be fetched; the library does not wrap errors
}

// VerifySignature fetches the keys if none matches, or if they are older than freshFor.
func (s *signatureCheck) VerifySignature(ctx context.Context, token string) ([]byte, error) {
	signed, err := jose.ParseSignedCompact(token, algorithms)
	if err != nil {
		return nil, err
	}
	now := s.client.config.Now()
	keys, read := s.provider.keys.get()
	if payload, err := verify(signed, keys); err == nil && now.Sub(read) < freshFor {
		return payload, nil
	}
	fetched, err := s.client.fetchKeys(ctx, s.provider.metadata.Keys)
	if err != nil {
		payload, err := verify(signed, keys)
		s.outage = err != nil
		return payload, err
	}
	s.provider.keys.set(fetched, now)
	return verify(signed, fetched)
}

func verify(signed *jose.JSONWebSignature, keys []jose.JSONWebKey) ([]byte, error) {
	id := signed.Signatures[0].Header.KeyID
	for _, key := range keys {
		if id != "" && id != key.KeyID {
			continue
		}
		if payload, err := signed.Verify(key); err == nil {
			return payload, nil
		}
	}
	return nil, errSignature
}

// fetchKeys reads a key set, without the keys that it does not understand (RFC 7517, 5).
func (c *Client) fetchKeys(ctx context.Context, address string) ([]jose.JSONWebKey, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Cache-Control", "no-cache")
	resp, err := c.http.Do(r)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if resp.StatusCode != http.StatusOK || json.NewDecoder(resp.Body).Decode(&set) != nil || set.Keys == nil {
		return nil, errKeysUnavailable
	}
	var keys []jose.JSONWebKey
	for _, text := range set.Keys {
		var key jose.JSONWebKey
		if json.Unmarshal(text, &key) == nil {
			keys = append(keys, key)
		}
	}
	return keys, nil
}

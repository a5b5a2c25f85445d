package idp

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"

	"github.com/pemba-authz/pemba/internal/portal"
)

// A key signs for keyTime. The next key is published keyNotice before it begins to sign,
// so that services that cache the list already know it. A key remains published for
// keyNotice after its last signature. Its signatures are still accepted for hintTime in
// an id_token_hint, because services sign users out with the id token of their sign-in,
// which may be old.
const (
	keyTime   = 90 * 24 * time.Hour
	keyNotice = 24 * time.Hour
	hintTime  = 60 * 24 * time.Hour
)

// algorithms are the signing algorithms that a service can choose from. All services
// support RS256.
func algorithms() []jose.SignatureAlgorithm { return []jose.SignatureAlgorithm{jose.RS256, jose.ES256} }

// keysName returns the name under which the keys of an algorithm are stored.
func keysName(of jose.SignatureAlgorithm) string {
	if of == jose.RS256 {
		return portal.SigningKeysName + "-rs256"
	}
	return portal.SigningKeysName
}

// signingKeys are the keys of one algorithm, ordered by the time from which they sign.
type signingKeys struct {
	Keys []storedKey `json:"keys"`
}

type storedKey struct {
	ID      string    `json:"id"`
	From    time.Time `json:"from"`
	Private string    `json:"private"` // PEM, PKCS #8
	private crypto.Signer
}

// signingKey implements op.SigningKey and op.Key.
type signingKey struct {
	stored    *storedKey
	algorithm jose.SignatureAlgorithm
	public    bool
}

func (k signingKey) ID() string                                  { return k.stored.ID }
func (k signingKey) SignatureAlgorithm() jose.SignatureAlgorithm { return k.algorithm }
func (k signingKey) Algorithm() jose.SignatureAlgorithm          { return k.algorithm }
func (k signingKey) Use() string                                 { return "sig" }
func (k signingKey) Key() any {
	if k.public {
		return k.stored.private.Public()
	}
	return k.stored.private
}

// keys returns the keys of an algorithm, ready to sign and verify.
func (s *storage) keys(ctx context.Context, of jose.SignatureAlgorithm) (*signingKeys, error) {
	all, err := s.unparsedKeys(ctx, of)
	if err != nil {
		return nil, err
	}
	return all, all.parse()
}

// unparsedKeys returns the keys of an algorithm. It creates missing keys and deletes expired
// ones. If another member does so first, it returns that member's keys.
func (s *storage) unparsedKeys(ctx context.Context, of jose.SignatureAlgorithm) (*signingKeys, error) {
	for {
		var all signingKeys
		version, err := s.vault.Get(ctx, keysName(of), &all)
		if err != nil {
			return nil, err
		}
		now := s.now()
		changed, err := all.advance(of, now, s.config.Portal.ConfirmedTime(now))
		if err != nil {
			return nil, err
		}
		if changed {
			err = s.vault.Put(ctx, keysName(of), all, version)
		}
		switch {
		case errors.Is(err, portal.ErrStale):
			continue
		case err != nil:
			return nil, err
		}
		return &all, nil
	}
}

// advance creates and deletes the keys that are due at a time, and reports whether any
// changed.
func (a *signingKeys) advance(of jose.SignatureAlgorithm, now, confirmed time.Time) (changed bool, err error) {
	add := func(from time.Time) error {
		k, err := newKey(of, from)
		a.Keys = append(a.Keys, k)
		changed = true
		return err
	}
	if len(a.Keys) == 0 {
		err = add(now)
	}
	if last := a.Keys[len(a.Keys)-1].From; err == nil && now.After(last.Add(keyTime-keyNotice)) {
		err = add(later(last.Add(keyTime), now.Add(keyNotice)))
	}
	for a.retired(0, confirmed, hintTime) {
		a.Keys = slices.Delete(a.Keys, 0, 1)
		changed = true
	}
	return changed, err
}

// retired reports whether a key stopped signing at least that long ago.
func (a *signingKeys) retired(i int, now time.Time, since time.Duration) bool {
	return i+1 < len(a.Keys) && now.After(a.Keys[i+1].From.Add(since))
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func newKey(of jose.SignatureAlgorithm, from time.Time) (storedKey, error) {
	var private crypto.Signer
	var err error
	if of == jose.RS256 {
		private, err = rsa.GenerateKey(rand.Reader, 2048)
	} else {
		private, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	if err != nil {
		return storedKey{}, fmt.Errorf("generating a signing key: %w", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return storedKey{}, fmt.Errorf("generating a signing key: %w", err)
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	return storedKey{ID: rand.Text()[:16], From: from, Private: string(text)}, nil
}

func (a *signingKeys) parse() error {
	for i := range a.Keys {
		block, _ := pem.Decode([]byte(a.Keys[i].Private))
		if block == nil {
			return fmt.Errorf("the signing key %s is not PEM-encoded", a.Keys[i].ID)
		}
		parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
		if err != nil {
			return fmt.Errorf("parsing the signing key %s: %w", a.Keys[i].ID, err)
		}
		private, ok := parsed.(crypto.Signer)
		if !ok {
			return fmt.Errorf("the signing key %s has unsupported type %T", a.Keys[i].ID, parsed)
		}
		a.Keys[i].private = private
	}
	return nil
}

// signer returns the key of an algorithm that signs now: the newest whose time has come.
func (s *storage) signer(ctx context.Context, of jose.SignatureAlgorithm) (op.SigningKey, error) {
	all, err := s.keys(ctx, of)
	if err != nil {
		return nil, err
	}
	now := s.now()
	for i := range slices.Backward(all.Keys) {
		if k := &all.Keys[i]; !k.From.After(now) {
			return signingKey{k, of, false}, nil
		}
	}
	return signingKey{&all.Keys[0], of, false}, nil // just created by a member whose clock is ahead
}

// SigningKey always fails, because the algorithm depends on the client. signing has the
// method that works.
func (s *storage) SigningKey(context.Context) (op.SigningKey, error) {
	return nil, errors.New("cannot select a signing key without a client")
}

// SignatureAlgorithms returns the algorithms that sign tokens.
func (s *storage) SignatureAlgorithms(context.Context) ([]jose.SignatureAlgorithm, error) {
	return algorithms(), nil
}

// KeySet returns the published keys.
func (s *storage) KeySet(ctx context.Context) ([]op.Key, error) { return s.known(ctx, keyNotice) }

// publishes reports whether KeySet has a key. Unlike KeySet, it parses no private key, which
// costs more than verifying a signature.
func (s *storage) publishes(ctx context.Context, of jose.SignatureAlgorithm, id string) (bool, error) {
	all, err := s.unparsedKeys(ctx, of)
	if err != nil {
		return false, err
	}
	i := slices.IndexFunc(all.Keys, func(k storedKey) bool { return k.ID == id })
	return i >= 0 && !all.retired(i, s.now(), keyNotice), nil
}

// known returns the keys that sign, will sign, or stopped signing at most that long ago.
func (s *storage) known(ctx context.Context, since time.Duration) ([]op.Key, error) {
	var out []op.Key
	for _, of := range algorithms() {
		all, err := s.keys(ctx, of)
		if err != nil {
			return nil, err
		}
		for i := range all.Keys {
			if !all.retired(i, s.now(), since) {
				out = append(out, signingKey{&all.Keys[i], of, true})
			}
		}
	}
	return out, nil
}

// hintKeys are the keys that verify an id_token_hint.
type hintKeys struct{ *storage }

// VerifySignature implements oidc.KeySet.
func (k hintKeys) VerifySignature(ctx context.Context, jws *jose.JSONWebSignature) ([]byte, error) {
	all, err := k.known(ctx, hintTime)
	if err != nil {
		return nil, err
	}
	id, algorithm := oidc.GetKeyIDAndAlg(jws)
	for _, key := range all {
		if key.ID() == id && string(key.Algorithm()) == algorithm {
			return jws.Verify(key.Key())
		}
	}
	return nil, oidc.ErrKeyNone
}

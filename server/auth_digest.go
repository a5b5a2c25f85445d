package server

import (
	"cmp"
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"slices"
	"time"
)

// KeysDigest returns a hash of the credentials that a node accepts, and of what each may do. It
// depends on their meaning, not on how they are written. auth and api may be nil.
//
// The result can confirm a guess of a short key, so it must not leave the process as it is.
func KeysDigest(auth *Auth, api *TLS) []byte {
	switch {
	case auth == nil:
		return digestOfSet([]string{"no authentication"})
	case !auth.tokens && api != nil: // a certificate is the only proof
		return api.current.Get().clientCADigest
	case auth.file != nil:
		return auth.file.Get().digest
	}
	return auth.digestWith(nil)
}

// digestWith covers the preshared keys, the issuer and the lines of a key file.
func (a *Auth) digestWith(lines []*Key) []byte {
	all := slices.Clone(a.jwts)
	for i := range a.keys {
		all = append(all, find(a.keys, a.keys[i].hash).describe())
	}
	for _, k := range lines {
		if find(a.keys, k.hash) == nil { // a preshared key overrides a line
			all = append(all, k.describe())
		}
	}
	return digestOfSet(all)
}

func (k *Key) describe() string {
	w := k.scope.Words()
	return fmt.Sprintf("key %x %q %q %s %q %q %q %q %d %s", k.hash, k.subject, k.Name, k.Role,
		sortedSet(w.Types), sortedSet(w.Writes), sortedSet(w.Stores), sortedSet(w.Documents), k.rate, k.until.UTC().Format(time.RFC3339Nano))
}

// describeIssuer returns the settings that decide which JWTs are accepted, and their roles.
func describeIssuer(c *OIDCConfig) []string {
	all := []string{fmt.Sprintf("issuer %q %q %q", c.Issuer, c.Audience, sortedSet(c.Aliases))}
	for word, role := range c.Roles {
		all = append(all, fmt.Sprintf("claim %q %q %s", cmp.Or(c.Claim, "roles"), word, role))
	}
	return all
}

func digestOfAuthorities(file []byte) []byte {
	var all []string
	for {
		block, rest := pem.Decode(file)
		if block == nil {
			return digestOfSet(all)
		}
		if block.Type == "CERTIFICATE" {
			all = append(all, fmt.Sprintf("authority %x", block.Bytes))
		}
		file = rest
	}
}

// digestOfSet ignores order and repetition. Members of different releases compare the result, so
// the text that goes into it must not change for settings that exist today.
func digestOfSet(items []string) []byte {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", sortedSet(items)))
	return sum[:]
}

func sortedSet(items []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(items)))
}

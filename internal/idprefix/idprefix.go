// Package idprefix defines the request header that restricts a lookup to ids with a prefix.
package idprefix

import (
	"fmt"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/namecode"
)

// Header is the metadata key and HTTP header. Servers before 0.4.0 ignore it.
const Header = "pemba-id-prefix"

// Prefix is the start of an id. The empty prefix matches all ids.
type Prefix string

// Check returns an error if no id can start with p.
func (p Prefix) Check() error {
	if p != "" && engine.CheckObjectID(string(p)) != nil {
		return fmt.Errorf("%.80q is not the start of an id: use at most 1024 ASCII letters, digits and /_|-=+", string(p))
	}
	return nil
}

// Matches reports whether an id or its decoded text starts with p. The wildcard always matches.
func (p Prefix) Matches(id string) bool {
	return strings.HasPrefix(id, string(p)) || id == engine.Wildcard || strings.HasPrefix(namecode.ID.Decode(id), string(p))
}

// Stored returns the plain and the encoded form of p. Every matching id starts with one of them.
func (p Prefix) Stored() []string {
	if p == "" {
		return nil
	}
	encoded := strings.TrimSuffix(namecode.ID.Encode(string(p)+" "), "=20") // the space forces encoding
	return []string{string(p), encoded}
}

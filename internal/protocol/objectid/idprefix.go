package objectid

import (
	"fmt"
	"strings"

	"github.com/pemba-authz/pemba/engine"
)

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
	return strings.HasPrefix(id, string(p)) || id == engine.Wildcard || strings.HasPrefix(ID.Decode(id), string(p))
}

// Stored returns the plain and the encoded form of p. Every matching id starts with one of them.
func (p Prefix) Stored() []string {
	if p == "" {
		return nil
	}
	encoded := strings.TrimSuffix(ID.Encode(string(p)+" "), "=20") // the space forces encoding
	return []string{string(p), encoded}
}

// Spellings returns the literal prefixes that a filter needs for p, beginning with p itself.
// No id starts with two of them, so their matches can be concatenated and counted.
func (p Prefix) Spellings() []string {
	stored := p.Stored()
	if len(stored) == 0 || strings.HasPrefix(stored[1], stored[0]) || engine.CheckObjectID(stored[1]) != nil {
		return []string{string(p)} // the encoded form adds nothing, or is too long for an id
	}
	return stored
}

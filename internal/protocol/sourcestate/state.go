// Package sourcestate defines what `pemba source` and the server share: the document of a
// source (state.go), and its position and tokens (token.go).
package sourcestate

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/staleness"
)

const (
	// Prefix begins the key of a source's document. A transaction that writes this document
	// with if_version is the source's own.
	Prefix = "pemba-source/"

	MaxRules   = 100    // of one source
	MaxUpdates = 10_000 // of a source's transaction, and likewise its filter deletes
)

var (
	namePattern  = regexp.MustCompile(`^[a-z][a-z0-9_]{0,39}$`)
	givesPattern = regexp.MustCompile(`^` + typeOrRelation + `#` + typeOrRelation + `@` + typeOrRelation + `(?:#` + typeOrRelation + `|(:\*))?$`)
)

// typeOrRelation also matches the names of OpenFGA's models, such as Asset-Category.
const typeOrRelation = `([\pL\pN_][\pL\pN_/.-]*)`

// Key returns the key of a source's document.
func Key(name string) string { return Prefix + name }

// IsDocument distinguishes the document of a source, valid or not, from an application's own
// under Prefix: it has the field owns.
func IsDocument(key string, value []byte) bool {
	var fields map[string]json.RawMessage
	return strings.HasPrefix(key, Prefix) && json.Unmarshal(value, &fields) == nil && fields["owns"] != nil
}

// CheckName validates the name of a source.
func CheckName(name string) error {
	if !namePattern.MatchString(name) {
		return fmt.Errorf("invalid source name %.60q: use up to 40 lowercase letters, digits and underscores, beginning with a letter", name)
	}
	return nil
}

// State is the value of a source's document.
type State struct {
	ID       string   `json:"id"` // identifies the setup in PostgreSQL
	Owns     []Kind   `json:"owns"`
	Begun    int64    `json:"begun"`
	Done     int64    `json:"done"`
	Position Position `json:"position,omitzero"` // of round Done

	Store string `json:"store,omitempty"` // the id of the OpenFGA store that has Owns; "" for the main schema

	Created time.Time `json:"created,omitzero"`  // the lag counts from here until a round is done: setup, or the first staleness limit
	Problem string    `json:"problem,omitempty"` // why no round completes
	Kept    int       `json:"kept,omitempty"`    // bad rows that are quarantined or stored as bans

	MaxStaleness time.Duration    `json:"max_staleness,omitempty"` // how long after RevokedAsOf its relationships decide; 0 for no limit
	LimitOrigin  staleness.Origin `json:"max_staleness_origin,omitempty"`
	Revoked      time.Time        `json:"revoked,omitzero"`  // revocations until then were applied while a round was slow or blocked
	Repaired     time.Time        `json:"repaired,omitzero"` // when a periodic comparison last found a difference
}

// Parse decodes and validates a document. It ignores fields that only the follower uses.
func Parse(value []byte) (State, error) {
	var s State
	if err := json.Unmarshal(value, &s); err != nil {
		return State{}, err
	}
	if s.ID == "" {
		return State{}, errors.New("id is missing")
	}
	if len(s.Owns) > MaxRules {
		return State{}, fmt.Errorf("owns has %d entries; at most %d are allowed", len(s.Owns), MaxRules)
	}
	return s, nil
}

// Operation names a round of the source in a suspension.
func Operation(name string) string { return "import for " + Key(name) }

// AsOf returns the time of the last complete round, or Created if there is none.
func (s *State) AsOf() time.Time {
	if s.Position.Time.IsZero() {
		return s.Created
	}
	return s.Position.Time
}

// RevokedAsOf returns the time until which revocations are applied, from which the limit counts.
func (s *State) RevokedAsOf() time.Time {
	if s.Revoked.After(s.AsOf()) {
		return s.Revoked
	}
	return s.AsOf()
}

// Limit returns the staleness limit.
func (s *State) Limit() staleness.Limit {
	return staleness.Limit{Max: s.MaxStaleness, Origin: s.LimitOrigin}
}

// SetLimit changes the staleness limit.
func (s *State) SetLimit(l staleness.Limit) {
	s.MaxStaleness = l.Max
	s.LimitOrigin = l.Origin
}

// Lag returns the time since AsOf.
func (s *State) Lag(now time.Time) time.Duration { return max(now.Sub(s.AsOf()), 0) }

// Kind is the kind of relationship that a rule owns. @user and @user:* are distinct kinds.
type Kind struct {
	Type, Relation               string
	SubjectType, SubjectRelation string
	Wildcard                     bool
}

// KindOf returns the kind of a relationship.
func KindOf(r *engine.Relationship) Kind {
	return Kind{
		Type: r.Resource.Type, Relation: r.Relation,
		SubjectType: r.Subject.Type, SubjectRelation: r.Subject.Relation, Wildcard: r.Subject.IsWildcard(),
	}
}

// ParseKind parses the result of Gives.String.
func ParseKind(text string) (Kind, error) {
	m := givesPattern.FindStringSubmatch(text)
	if m == nil {
		return Kind{}, fmt.Errorf("%.200q is not of the form document#viewer@user, document#viewer@group#member or document#viewer@user:*", text)
	}
	return Kind{m[1], m[2], m[3], m[4], m[5] != ""}, nil
}

// String returns, for example, document#viewer@group#member.
func (g Kind) String() string {
	text := g.Type + "#" + g.Relation + "@" + g.SubjectType
	switch {
	case g.Wildcard:
		return text + ":*"
	case g.SubjectRelation != "":
		return text + "#" + g.SubjectRelation
	}
	return text
}

// MarshalText implements encoding.TextMarshaler.
func (g Kind) MarshalText() ([]byte, error) { return []byte(g.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (g *Kind) UnmarshalText(text []byte) (err error) {
	*g, err = ParseKind(string(text))
	return err
}

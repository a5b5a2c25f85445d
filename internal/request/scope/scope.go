// Package scope describes what an API key may reach: types, relations, stores and documents.
// The server checks each request against it before the handler runs. A handler needs it, through
// Of, only to narrow a response or to apply a rule that depends on the schema.
package scope

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/protocol/reason"
)

// Words is a scope as written in the key file. A nil list was left out.
type Words struct{ Types, Writes, Stores, Documents []string }

// Scope is immutable. A nil Scope allows everything.
type Scope struct {
	key           string
	words         Words
	types, writes Patterns
	allStores     bool
}

// New validates the words of a key. It returns nil if all are left out.
func New(key string, w Words) (*Scope, error) {
	if w.Types == nil && w.Writes == nil && w.Stores == nil && w.Documents == nil {
		return nil, nil
	}
	s := &Scope{key: key, words: w, types: w.Types, writes: w.Writes, allStores: w.Stores == nil && w.Types == nil && w.Writes == nil}
	if w.Types == nil && (w.Stores == nil || w.Writes != nil) {
		s.types = Patterns{everything}
	}
	if w.Writes == nil {
		s.writes = s.types
	}
	if err := s.validate(); err != nil {
		return nil, err
	}
	return s, nil
}

// ContextKey is the context key of the caller's *Scope.
type ContextKey struct{}

// Of returns the scope of the caller, or nil if it has none.
func Of(ctx context.Context) *Scope {
	s, _ := ctx.Value(ContextKey{}).(*Scope)
	return s
}

// Words returns the scope as written. The lists must not be modified.
func (s *Scope) Words() Words {
	if s == nil {
		return Words{}
	}
	return s.words
}

// AllTypes reports whether a request may name every type.
func (s *Scope) AllTypes() bool { return s == nil || s.types.all() }

// AnyType reports whether the key reaches the main schema at all.
func (s *Scope) AnyType() bool { return s == nil || len(s.types) > 0 }

// Type reports whether types matches the name of a definition or caveat.
func (s *Scope) Type(name string) bool { return s == nil || s.types.Match(name, "") }

// Writes reports whether the key may write a relation. An empty relation stands for the whole
// definition or caveat, and an empty name for all of them.
func (s *Scope) Writes(name, relation string) bool { return s == nil || s.writes.Match(name, relation) }

// Writable returns the patterns of Writes. s must not be nil.
func (s *Scope) Writable() Patterns { return s.writes }

// AllStores reports whether the key reaches every store.
func (s *Scope) AllStores() bool { return s == nil || s.allStores }

// Store reports whether the key reaches a store.
func (s *Scope) Store(id string) bool { return s.AllStores() || slices.Contains(s.words.Stores, id) }

// Document reports whether the key reaches a document key, or all keys with that prefix.
func (s *Scope) Document(key string) bool {
	return s == nil || slices.ContainsFunc(s.words.Documents, func(p string) bool { return strings.HasPrefix(key, p) })
}

// Covers reports whether s allows everything that other does.
func (s *Scope) Covers(other *Scope) bool {
	if s == nil || other == nil || s == other {
		return s == nil || s == other
	}
	return s.types.covers(other.types) && s.writes.covers(other.writes) && (s.allStores || !other.allStores) &&
		every(other.words.Stores, s.Store) && every(other.words.Documents, s.Document)
}

func every(list []string, ok func(string) bool) bool {
	return !slices.ContainsFunc(list, func(item string) bool { return !ok(item) })
}

// Error refuses a request that is outside its key's scope.
type Error struct{ msg string }

func (e *Error) Error() string { return e.msg }

// GRPCStatus returns PERMISSION_DENIED.
func (e *Error) GRPCStatus() *status.Status {
	return reason.OutOfScope.Status(codes.PermissionDenied, e.msg)
}

// Refuse returns an *Error whose text follows `the key "NAME" `. s must not be nil.
func (s *Scope) Refuse(format string, args ...any) error {
	return &Error{fmt.Sprintf("the key %q ", s.key) + fmt.Sprintf(format, args...)}
}

// RefuseType is Refuse with a text that follows the key's types.
func (s *Scope) RefuseType(format string, args ...any) error {
	return s.Refuse("may access %s; %s", list(s.types, "no types"), fmt.Sprintf(format, args...))
}

// RefuseWrite is Refuse with a text that follows what the key may write.
func (s *Scope) RefuseWrite(format string, args ...any) error {
	return s.Refuse("may write %s; %s", list(s.writes, "no types"), fmt.Sprintf(format, args...))
}

// list is bounded, because clients limit the size of trailers.
func list(patterns []string, none string) string {
	const most = 10
	switch {
	case len(patterns) == 0:
		return none
	case len(patterns) > most:
		return fmt.Sprintf("%s and %d more", strings.Join(patterns[:most], ","), len(patterns)-most)
	}
	return strings.Join(patterns, ",")
}

// Package discarded describes the changes that a restore to an earlier point discards, and decides
// which of them are revocations.
//
// entry.go defines the file in which a restore lists them, rules.go tells a revocation from a grant,
// tally.go counts them, commands.go groups them, selection.go finds those of a mistake, and net.go
// finds the state to which the others lead.
package discarded

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/internal/protocol/attribution"
)

// Kind says what an entry did. For a relationship, that is by the schema of the restored point.
type Kind string

// The kinds of changes of a relationship.
const (
	Delete  Kind = "delete"  // of anything but a ban
	Ban     Kind = "ban"     // a new or wider one
	Narrow  Kind = "narrow"  // a grant got a caveat or an earlier expiration
	Unclear Kind = "unclear" // it may revoke, as joining a group does if groups can be banned
	Grant   Kind = "grant"   // a new or wider one
	Unban   Kind = "unban"   // a ban was deleted or narrowed

	// Implied is part of the entry with the same revision that has no relationship, such as a move.
	Implied Kind = "implied"
)

// The kinds of entries without a relationship.
const (
	Deactivation Kind = "deactivation" // of a user of the portal
	Portal       Kind = "portal"       // another action in the portal that may revoke
	Schema       Kind = "schema"       // a different schema, or a store's model
	Move         Kind = "move"
	StoreDeleted Kind = "store-deleted"
	Gap          Kind = "gap" // revisions that could not be read
)

// The operations on a relationship.
const (
	OpCreate = "create"
	OpTouch  = "touch"
	OpDelete = "delete"
)

var (
	relationshipKinds = []Kind{Delete, Ban, Narrow, Unclear, Grant, Unban, Implied}
	eventKinds        = []Kind{Deactivation, Portal, Schema, Move, StoreDeleted, Gap}
)

// IsEvent reports whether entries of the kind have a description instead of a relationship.
func (k Kind) IsEvent() bool { return slices.Contains(eventKinds, k) }

// MayRevoke reports whether a change of a relationship can take access away.
func (k Kind) MayRevoke() bool { return k == Delete || k == Ban || k == Narrow || k == Unclear }

// Entry is a line of the file, as JSON. The lines are in the order of their revisions.
type Entry struct {
	Revision uint64 `json:"revision"`
	PartOf   uint64 `json:"part_of,omitempty"` // the first revision of its command, if that is another
	Kind     Kind   `json:"kind"`
	Store    string `json:"store,omitempty"` // its id

	Operation    string          `json:"operation,omitempty"`
	Relationship json.RawMessage `json:"relationship,omitempty"` // as in an export
	Description  string          `json:"description,omitempty"`

	Time  time.Time `json:"time,omitzero"`
	Actor string    `json:"actor,omitempty"`
	attribution.Claim
}

// Validate checks all but the relationship itself, whose rules depend on the store.
func (e *Entry) Validate() error {
	switch {
	case e.Revision == 0:
		return fmt.Errorf("%q is missing", "revision")
	case e.Kind.IsEvent():
		return nil
	case !slices.Contains(relationshipKinds, e.Kind):
		return fmt.Errorf("the kind %.40q is unknown: expected one of %v", e.Kind, slices.Concat(relationshipKinds, eventKinds))
	case e.Operation != OpCreate && e.Operation != OpTouch && e.Operation != OpDelete:
		return fmt.Errorf("the operation %.40q is unknown: expected create, touch or delete", e.Operation)
	case len(e.Relationship) == 0:
		return fmt.Errorf("%q is missing", "relationship")
	}
	return nil
}

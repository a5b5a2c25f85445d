package store

import (
	"strings"
	"time"

	"github.com/pemba-authz/pemba/engine"
)

// Revision numbers the states of the store. 0 is the empty store. Every transaction
// gets a greater number than the one before.
type Revision uint64

// Op is the operation of an update or change.
type Op uint8

const (
	Create Op = iota + 1 // the relationship must not exist, or must have expired
	Touch                // write it, replacing the trait of one that exists
	Delete               // remove it, if it exists
)

// String returns the name of the operation as the API spells it.
func (o Op) String() string {
	switch o {
	case Create:
		return "CREATE"
	case Touch:
		return "TOUCH"
	case Delete:
		return "DELETE"
	}
	return "unknown operation"
}

// Update is a change that a transaction makes. For Delete, the trait of the
// relationship does not matter.
type Update struct {
	Op           Op
	Relationship engine.Relationship
}

// Filter selects relationships. An empty field matches everything.
type Filter struct {
	ResourceType     string
	ResourceID       string
	ResourceIDPrefix string // instead of ResourceID
	Relation         string
	Subject          *SubjectFilter // nil: any subject

	// Namespace selects the tuples of a namespace instead of the relationships of the
	// schema. It is for reads only: the filters of a transaction do not keep it.
	Namespace Namespace
}

// SubjectFilter selects subjects.
type SubjectFilter struct {
	Type     string
	ID       string  // empty: any; "*": only the wildcard
	Relation *string // nil: any; "": subjects without a relation
}

// LacksIDs reports whether the filter has a subject type, but no id or prefix at all. An empty
// variable leaves such a filter where one subject was meant, so a delete must bound it.
func (f Filter) LacksIDs() bool {
	return f.Subject != nil && f.Subject.ID == "" && f.ResourceID == "" && f.ResourceIDPrefix == ""
}

// String prints the filter as "document:readme#viewer@user:anne", with "(any)" for
// empty fields.
func (f Filter) String() string {
	var b strings.Builder
	b.WriteString(orAny(f.ResourceType) + ":")
	switch {
	case f.ResourceIDPrefix != "":
		b.WriteString(f.ResourceIDPrefix + "…")
	default:
		b.WriteString(orAny(f.ResourceID))
	}
	b.WriteString("#" + orAny(f.Relation))
	if s := f.Subject; s != nil {
		b.WriteString("@" + orAny(s.Type) + ":" + orAny(s.ID))
		if s.Relation != nil && *s.Relation != "" {
			b.WriteString("#" + *s.Relation)
		}
	}
	return b.String()
}

func orAny(s string) string {
	if s == "" {
		return "(any)"
	}
	return s
}

// Matches reports whether the filter matches the relationship, expired or not.
func (f *Filter) Matches(r *engine.Relationship) bool {
	if !f.Namespace.has(r.Resource.Type) || (f.ResourceType != "" && f.ResourceType != r.Resource.Type) ||
		(f.ResourceID != "" && f.ResourceID != r.Resource.ID) ||
		!strings.HasPrefix(r.Resource.ID, f.ResourceIDPrefix) ||
		(f.Relation != "" && f.Relation != r.Relation) {
		return false
	}
	s := f.Subject
	return s == nil ||
		((s.Type == "" || s.Type == r.Subject.Type) &&
			(s.ID == "" || s.ID == r.Subject.ID) &&
			(s.Relation == nil || *s.Relation == r.Subject.Relation))
}

func (f *Filter) validate() error {
	if f.ResourceID != "" && f.ResourceIDPrefix != "" {
		return &FilterError{Filter: *f, Msg: "has both a resource id and a resource id prefix; specify only one"}
	}
	for _, part := range f.parts() {
		if strings.IndexByte(part, 0) >= 0 {
			return &FilterError{Filter: *f, Msg: "contains a zero byte, which is not allowed in names or ids"}
		}
	}
	return nil
}

func (f *Filter) parts() []string {
	parts := []string{f.ResourceType, f.ResourceID, f.ResourceIDPrefix, f.Relation}
	if s := f.Subject; s != nil {
		parts = append(parts, s.Type, s.ID)
		if s.Relation != nil {
			parts = append(parts, *s.Relation)
		}
	}
	return parts
}

// Precondition is checked in the state before the transaction. Relationships that
// have expired at the time of the transaction do not match.
type Precondition struct {
	Filter    Filter
	MustMatch bool // at least one relationship must match; otherwise none may
}

// MaxDelete is how many relationships the filter deletes of one transaction can
// remove.
const MaxDelete = 100_000

// FilterDelete deletes the relationships that match a filter, before the updates of
// the transaction are applied.
type FilterDelete struct {
	Filter  Filter
	Limit   int  // the largest number to delete; 0 means all, up to MaxDelete
	Partial bool // stop at Limit; otherwise refuse the transaction if more match
}

// Class determines who may see a document.
type Class uint8

const (
	ClassOpen   Class = iota + 1 // can be read, watched and exported
	ClassSealed                  // is never watched or exported
)

// String returns the word for the class.
func (c Class) String() string {
	switch c {
	case ClassOpen:
		return "open"
	case ClassSealed:
		return "sealed"
	}
	return "unknown class"
}

// DocumentUpdate writes or deletes one document. The class of a document cannot
// change while it exists.
type DocumentUpdate struct {
	Key   string // 1 to 1,024 bytes of UTF-8 without a zero byte
	Class Class
	Value []byte // JSON of at most 48 KiB; nil to delete the document

	// IfVersion, if not nil, is the version that the document must have. 0 means
	// that it must not exist.
	IfVersion *Revision
}

// DocumentPrecondition is the version that a document must have in the state before
// the transaction.
type DocumentPrecondition struct {
	Key     string
	Version Revision // the revision that wrote the document; 0 if it must not exist
}

// Guard is a permission that the subject must have, or must not have, in the state
// before the transaction. A transaction has at most 16, and each may take 50 hops
// and 10,000 reads.
type Guard struct {
	Resource   engine.Object
	Permission string // or a relation
	Subject    engine.Subject
	Context    map[string]any // JSON values for caveats
	Must       bool           // the answer must be yes; otherwise it must be no
}

// ChainRecord is appended to a chain, as a Link. No other update can write or
// delete documents of a chain.
type ChainRecord struct {
	Chain string // 1 to 256 bytes of UTF-8 without a zero byte; the keys of its records begin with it
	Value []byte // JSON of at most MaxRecord bytes

	// Stored means that Value is a complete stored record from a backup. It must
	// follow the newest record. A new chain may begin with any number.
	Stored bool

	// Redacts replaces the content of records that earlier transactions appended to the
	// chain. This record attests the new content, which takes about 100 bytes for each.
	Redacts []Redaction
}

// ForgetRecords removes the oldest records of a chain, before the transaction's
// Records are appended. It never removes the newest record. One transaction removes
// at most 10,000 records and 16 MiB. If there are more, its outcome has More set.
type ForgetRecords struct {
	Chain   string
	Through uint64 // number of the last record to remove
}

// CounterUpdate registers a counter for a filter, or unregisters it.
type CounterUpdate struct {
	Name   string
	Filter *Filter // nil to unregister the counter
}

// Transaction is a set of changes that are applied completely or not at all.
type Transaction struct {
	// Time is when the transaction was made. The store rounds it down to
	// milliseconds, and never uses a time before that of the previous transaction,
	// unless ResetTime is set.
	Time      time.Time
	ResetTime bool

	Schema        *string   // replaces the schema text
	ValidatedAt   Revision  // the revision at which ValidateSchema accepted the schema; 0 to check everything that is stored
	SchemaSeen    *Revision // the revision at which the caller read the current schema: if it was written later, the transaction is refused; nil for no such check
	Preconditions []Precondition
	Deletes       []FilterDelete
	Updates       []Update
	Documents     []DocumentUpdate
	Guards        []Guard

	DocumentPreconditions []DocumentPrecondition

	// NamesChecked, unless 0, is the revision at which the caller validated the names in its
	// deletes and filters. If a schema was written later, the result is a *SchemaMovedError:
	// after a rename they would match nothing. With Schema, or unless MatchesNames is true,
	// only a schema that came with ClaimsKey counts. With Tuples, any write of ClaimsKey does.
	NamesChecked Revision

	Moves     []Move // applied after Deletes and before Updates; the outcome counts their sources as Deleted
	MoveLimit int    // stop after this many relationships; with 0, more than MaxDelete are refused

	Tuples   []TupleUpdate // instead of Updates, Deletes and Expired
	TupleLog string        // the log that the changes of Tuples are appended to; "" for none

	Records []ChainRecord
	Forget  []ForgetRecords

	Counters []CounterUpdate
	Expired  []engine.Relationship // removed if they have expired at Time
	Floor    Revision              // lower revisions can no longer be read; 0 keeps the floor

	// OldRules applies the rules of clusters before version 4 to guards and the
	// contexts of caveats. All nodes must apply a transaction by the same rules, so
	// this depends on earlier entries of the log.
	OldRules bool

	// OldGuards evaluates guards as clusters before version 6 do: see engine.Engine.TopDown.
	// Like them, it refuses block comments in caveats.
	OldGuards bool

	// SmallContexts limits stored contexts to MaxContext and to the values of
	// engine.ValidateBefore6, as clusters before version 6 do.
	SmallContexts bool

	// DeleteExpired selects the rules of cluster version 6, which do not rely on Time being
	// right: Deletes also remove expired relationships, and an entry of Expired that has an
	// expiration spares a stored relationship that expires later.
	DeleteExpired bool

	// KeepRevocations selects the rules of cluster version 7, under which no undo or move reverses
	// a revocation.
	KeepRevocations bool

	// UnnamedSince, unless 0, is a precondition: no later revision has named a relationship of
	// Updates or Tuples in an update or a delete filter, with or without effect. Otherwise, or if
	// too much has been written since, the result is an *OvertakenError.
	UnnamedSince Revision

	// UnchangedMatches extends UnnamedSince: no later revision has changed a relationship that matches
	// one of these filters, except by removing it after its expiration.
	UnchangedMatches []Filter

	// PartOf are the deletes by filter that Updates or Tuples carry out. They delete nothing themselves.
	// With UnchangedMatches, they are the filters of a replacement, which keeps some matches.
	PartOf []Deletion

	// Label is kept in the record of the revision. It is not part of what an idempotency key identifies.
	Label Label

	// Bulk marks a part of a large change. Its updates or tuples may exceed one command of the log.
	Bulk bool

	Actor    string         // who made the transaction; kept in the record of the revision
	Metadata map[string]any // JSON values of the caller; kept in the record of the revision
}

// Outcome is the result of a transaction.
type Outcome struct {
	Revision  Revision
	Time      time.Time // the time that the store used
	Created   int       // new relationships
	Touched   int       // relationships with a new trait
	Deleted   int
	Unchanged int      // updates that changed nothing
	More      bool     // a FilterDelete, a Move or a ForgetRecords stopped at its limit
	Records   []uint64 // numbers of the appended records, in order
}

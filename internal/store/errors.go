package store

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/schema"
)

// ErrNoSchema means that a schema is needed and none has been written.
var ErrNoSchema = errors.New("no schema has been written; write one first")

// ErrClosed means that the store or snapshot was closed.
var ErrClosed = errors.New("the store is closed")

// AlreadyExistsError refuses a Create of a relationship that exists.
type AlreadyExistsError struct{ Relationship engine.Relationship }

func (e *AlreadyExistsError) Error() string {
	return fmt.Sprintf("relationship %s already exists; touch it to replace it", e.Relationship.Key())
}

// DuplicateUpdateError refuses a transaction with two updates of one relationship.
type DuplicateUpdateError struct{ Relationship engine.Relationship }

func (e *DuplicateUpdateError) Error() string {
	return fmt.Sprintf("relationship %s is updated twice in one transaction; keep one of the updates", e.Relationship.Key())
}

// PreconditionError is a precondition that does not hold.
type PreconditionError struct{ Precondition Precondition }

func (e *PreconditionError) Error() string {
	if e.Precondition.MustMatch {
		return fmt.Sprintf("precondition failed: no relationship matches %s, but a match is required", e.Precondition.Filter)
	}
	return fmt.Sprintf("precondition failed: a relationship matches %s, but no match is allowed", e.Precondition.Filter)
}

// FilterError is a fault of a filter.
type FilterError struct {
	Filter Filter
	Msg    string
}

func (e *FilterError) Error() string { return fmt.Sprintf("filter %s %s", e.Filter, e.Msg) }

// DeleteLimitError refuses a FilterDelete that would exceed its limit.
type DeleteLimitError struct {
	Filter Filter
	Limit  int
}

func (e *DeleteLimitError) Error() string {
	return fmt.Sprintf("more than %d relationships match %s; raise the limit, allow a partial deletion, or specify no limit", e.Limit, e.Filter)
}

// UpdateError is an update that is malformed or that the schema does not allow. Err
// is the engine's error, or one of this package.
type UpdateError struct {
	Update Update
	Err    error
}

func (e *UpdateError) Error() string {
	name := e.Update.Relationship.Key().String()
	what := e.Err.Error()
	return fmt.Sprintf("%s %s: %s", e.Update.Op, name, strings.TrimPrefix(what, name+": "))
}

func (e *UpdateError) Unwrap() error { return e.Err }

// ContextTooLargeError refuses the context of a caveat.
type ContextTooLargeError struct{ Size, Limit int }

func (e *ContextTooLargeError) Error() string {
	return fmt.Sprintf("the caveat context has %d bytes as JSON; at most %d are allowed", e.Size, e.Limit)
}

// ConstraintError is a violated constraint, with the resource and the subjects that
// violate it.
type ConstraintError struct {
	Constraint string
	Kind       schema.ConstraintKind
	Relations  []string
	Resource   engine.Object
	Subjects   []engine.Subject // sorted; empty for AtLeastOne
}

func (e *ConstraintError) Error() string {
	relations := strings.Join(e.Relations, ", ")
	var what string
	switch e.Kind {
	case schema.Exclusive:
		what = fmt.Sprintf("%s would be in more than one of %s", joinSubjects(e.Subjects), relations)
	case schema.AtMostOne:
		what = fmt.Sprintf("%s allows at most one subject, but would have %s", relations, joinSubjects(e.Subjects))
	case schema.AtLeastOne:
		what = fmt.Sprintf("%s must have a subject, but would have none", relations)
	}
	return fmt.Sprintf("constraint %s#%s is violated by %s: %s", e.Resource.Type, e.Constraint, e.Resource, what)
}

func joinSubjects(subjects []engine.Subject) string {
	names := make([]string, len(subjects))
	for i, s := range subjects {
		names[i] = s.String()
	}
	return strings.Join(names, ", ")
}

// ConstraintsError refuses a schema with new constraints that stored relationships
// violate. It has up to ten examples.
type ConstraintsError struct {
	Examples []*ConstraintError
	More     bool // there are more than these
}

func (e *ConstraintsError) Error() string {
	var b strings.Builder
	b.WriteString("stored relationships violate the constraints of the new schema; change them first:")
	for _, x := range e.Examples {
		b.WriteString("\n\t" + x.Error())
	}
	if e.More {
		b.WriteString("\n\t… and more")
	}
	return b.String()
}

// SchemaInUseError refuses a schema that removes something which stored
// relationships need.
type SchemaInUseError struct{ Conflicts []SchemaConflict }

// SchemaConflict is something that the new schema removes although relationships
// need it.
type SchemaConflict struct {
	Reason  string              // names the definition and relation, or the caveat
	Count   int64               // relationships that need it
	Example engine.Relationship // one of them

	kinds []Kind
}

// Expiring reports whether all these relationships have an expiration, so that
// removing the expired ones may resolve the conflict.
func (e *SchemaInUseError) Expiring() bool {
	lasts := func(k Kind) bool { return !k.Expires }
	return !slices.ContainsFunc(e.Conflicts, func(c SchemaConflict) bool { return slices.ContainsFunc(c.kinds, lasts) })
}

func (e *SchemaInUseError) Error() string {
	var b strings.Builder
	b.WriteString("stored relationships depend on what the new schema removes; delete them first:")
	for _, c := range e.Conflicts {
		if c.Count == 1 {
			fmt.Fprintf(&b, "\n\t%s, but a relationship depends on it: %s", c.Reason, c.Example)
			continue
		}
		fmt.Fprintf(&b, "\n\t%s, but %d relationships depend on it, including %s", c.Reason, c.Count, c.Example)
	}
	return b.String()
}

// DocumentError refuses a document update.
type DocumentError struct {
	Key string
	Msg string
}

func (e *DocumentError) Error() string { return fmt.Sprintf("document %q %s", e.Key, e.Msg) }

// DocumentTooLargeError refuses the value of a document.
type DocumentTooLargeError struct {
	Key         string
	Size, Limit int
}

func (e *DocumentTooLargeError) Error() string {
	return fmt.Sprintf("document %q has %d bytes; at most %d are allowed", e.Key, e.Size, e.Limit)
}

// ChainError refuses a change to a chain.
type ChainError struct {
	Chain string
	Msg   string
}

func (e *ChainError) Error() string { return fmt.Sprintf("chain %q %s", e.Chain, e.Msg) }

// DocumentClassError refuses to change the class of a document.
type DocumentClassError struct {
	Key       string
	Have, Ask Class
}

func (e *DocumentClassError) Error() string {
	return fmt.Sprintf("document %q is %s and cannot become %s; delete it first", e.Key, e.Have, e.Ask)
}

// DocumentVersionError means that a document does not have the version that the
// transaction expects.
type DocumentVersionError struct {
	Key        string
	Have, Want Revision // 0: no document
}

func (e *DocumentVersionError) Error() string {
	switch {
	case e.Have == 0:
		return fmt.Sprintf("document %q does not exist; expected version %d", e.Key, e.Want)
	case e.Want == 0:
		return fmt.Sprintf("document %q exists with version %d; it must not exist", e.Key, e.Have)
	}
	return fmt.Sprintf("document %q has version %d, not %d; read it again", e.Key, e.Have, e.Want)
}

// SchemaVersionError refuses a schema because the one that it replaces was written
// after the writer had read the schema.
type SchemaVersionError struct{ Have, Seen Revision }

func (e *SchemaVersionError) Error() string {
	if e.Seen == 0 {
		return fmt.Sprintf("a schema was written at revision %d, but none was expected; read it first", e.Have)
	}
	return fmt.Sprintf("the schema was replaced at revision %d, after it was seen at revision %d; read it again", e.Have, e.Seen)
}

// StorageError means that data could not be read or written. It is not a refusal:
// part of the operation may have been done.
type StorageError struct {
	Op  string // "reading" or "writing"
	Err error
}

func (e *StorageError) Error() string { return e.Op + " the store: " + e.Err.Error() }

func (e *StorageError) Unwrap() error { return e.Err }

// IsRefusal reports whether an error of Apply refuses the transaction, which
// changes nothing. Other errors come from the storage or the caller.
func IsRefusal(err error) bool {
	if err == nil {
		return false
	}
	var (
		storage *StorageError
		order   *RevisionOrderError
		corrupt *CorruptError
		space   *DiskFullError
	)
	return !errors.As(err, &storage) && !errors.As(err, &order) && !errors.As(err, &corrupt) && !errors.As(err, &space) &&
		!errors.Is(err, ErrClosed) && !errors.Is(err, errKey) && !errors.Is(err, graph.ErrTrait)
}

// SchemaMovedError refuses a schema because too much has changed since it was
// validated. It may be validated again.
type SchemaMovedError struct {
	ValidatedAt Revision `json:"Judged"` // the name in snapshots and between members
}

func (e *SchemaMovedError) Error() string {
	return fmt.Sprintf("the schema was validated at revision %d, and there have been too many writes since; try again", e.ValidatedAt)
}

// GuardError is a permission guard that does not hold.
type GuardError struct {
	Guard   Guard
	State   engine.State // the actual answer
	Missing []string     // of Conditional: the caveat parameters that are still needed
}

func (e *GuardError) Error() string {
	g := &e.Guard
	question := fmt.Sprintf("%s to have %s on %s", g.Subject, g.Permission, g.Resource)
	want := "requires "
	if !g.Must {
		want = "forbids "
	}
	text := fmt.Sprintf("guard failed: the transaction %s%s, and the answer is %s", want, question, e.State)
	if len(e.Missing) > 0 {
		text += fmt.Sprintf(" (it depends on %s)", strings.Join(e.Missing, ", "))
	}
	return text
}

// TooManyGuardsError refuses a transaction with too many guards.
type TooManyGuardsError struct{ Count, Limit int }

func (e *TooManyGuardsError) Error() string {
	return fmt.Sprintf("the transaction has %d permission guards; at most %d are allowed", e.Count, e.Limit)
}

// CounterExistsError refuses to register a counter whose name is taken.
type CounterExistsError struct{ Name string }

func (e *CounterExistsError) Error() string {
	return fmt.Sprintf("counter %q is already registered; unregister it first", e.Name)
}

// CounterUnknownError means that no counter has that name.
type CounterUnknownError struct{ Name string }

func (e *CounterUnknownError) Error() string {
	return fmt.Sprintf("counter %q is not registered; register it first", e.Name)
}

// RevisionOrderError refuses a revision that is not above the head.
type RevisionOrderError struct{ Revision, Head Revision }

func (e *RevisionOrderError) Error() string {
	return fmt.Sprintf("revision %d is not after the head, %d", e.Revision, e.Head)
}

// ExpiredRevisionError refuses to read a revision that is no longer kept.
type ExpiredRevisionError struct{ Revision, Floor Revision }

func (e *ExpiredRevisionError) Error() string {
	return fmt.Sprintf("revision %d is no longer retained; the oldest available revision is %d", e.Revision, e.Floor)
}

// FutureRevisionError refuses to read a revision, or to set a floor, above the
// head.
type FutureRevisionError struct{ Revision, Head Revision }

func (e *FutureRevisionError) Error() string {
	return fmt.Sprintf("revision %d has not been written yet; the newest is %d", e.Revision, e.Head)
}

// DirectoryInUseError means that another process uses the directory.
type DirectoryInUseError struct{ Dir string }

func (e *DirectoryInUseError) Error() string {
	return fmt.Sprintf("data directory %s is in use by another process; stop it, or specify another directory", e.Dir)
}

// FormatError means that the directory was written by another version, or does not
// hold a store.
type FormatError struct{ Dir, Msg string }

func (e *FormatError) Error() string { return fmt.Sprintf("data directory %s %s", e.Dir, e.Msg) }

// CorruptError means that stored data is inconsistent. Nothing was changed.
type CorruptError struct {
	Dir string // empty in memory
	Msg string
	Err error // may be nil
}

func (e *CorruptError) Error() string {
	what := e.Msg
	if e.Err != nil {
		what += ": " + e.Err.Error()
	}
	if e.Dir == "" {
		return "the store is corrupt: " + what
	}
	return fmt.Sprintf("data directory %s is corrupt: %s; %s", e.Dir, what, damageRemedy)
}

const damageRemedy = "keep the directory, which may hold the only copy of recent writes; if other members have a leader, move it aside and let the node join them, otherwise restore a backup into a new directory, and recover later writes with `pemba debug salvage`"

func (e *CorruptError) Unwrap() error { return e.Err }

// DiskFullError refuses a write because there is little free space. Badger maps its
// files into memory, and running out of space in a map ends the process.
type DiskFullError struct {
	Dir        string
	Free, Need uint64 // bytes
	Inodes     bool   // inodes are short: the bytes are those of as many files
}

func (e *DiskFullError) Error() string {
	return fmt.Sprintf("the disk of %s has %s for this operation: enlarge the volume or remove unrelated files from it; deletes need less free space than other writes, but free none before the retention has passed", e.Dir, roomText(e.Free, e.Need, e.Inodes))
}

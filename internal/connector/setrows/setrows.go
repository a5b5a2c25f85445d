// Package setrows has what `pemba sync` keeps in other databases: rows of permission sets,
// and what they are of. docs/reference/permission-sets.md says what they mean.
package setrows

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/connector/served"
)

// Followed says which permissions are followed, and what rows there can be.
type Followed struct {
	Follow string // as text: other tables are made for another list
	Roots  []Root
	Linked map[string]bool // sets that others may link to, as "group#member"

	// Missing are the entries of Follow that the schema lacks. They have no rows.
	Missing []string
}

// Root is a followed permission.
type Root struct {
	Set      string   // as "document#view"
	Subjects []string // types
	Wild     bool     // it can hold everybody
}

// Object returns the type of the objects that have the permission.
func (r *Root) Object() string {
	object, _, _ := strings.Cut(r.Set, "#")
	return object
}

// Row is a row of permission sets. A set without a relation is a single subject.
type Row struct {
	Key
	State engine.State
	Gone  bool // there is no such row any more
}

// Latest returns the last row for each key. Rows of several revisions are applied together,
// and one that was added and then removed must end up removed.
func Latest(rows []Row) []Row {
	latest := make([]Row, 0, len(rows))
	at := make(map[Key]int, len(rows))
	for _, r := range rows {
		if i, seen := at[r.Key]; seen {
			latest[i] = r
			continue
		}
		at[r.Key] = len(latest)
		latest = append(latest, r)
	}
	return latest
}

// Key says of what a row is.
type Key struct{ Set, Subject engine.SetRef }

// Compare orders keys by the names of their sets.
func (k Key) Compare(o Key) int {
	return cmp.Or(cmp.Compare(k.Set.String(), o.Set.String()), cmp.Compare(NameOf(k.Subject), NameOf(o.Subject)))
}

// Position is the revision that the rows are of.
type Position struct {
	Revision uint64
	Token    string
	Time     time.Time
}

// ErrAgain says that everything has to be read again.
var ErrAgain = errors.New("the permissions that are followed have changed")

// TypeOf returns a set without its object: "document#view".
func TypeOf(s engine.SetRef) string { return s.Object.Type + "#" + s.Relation }

// NameOf returns the name of a set, or of a single subject.
func NameOf(s engine.SetRef) string {
	if s.Relation == "" {
		return s.Object.String()
	}
	return s.String()
}

// Target is a database that keeps rows. It belongs to one writer until it is closed.
type Target interface {
	// Keep says of what rows are kept. It comes before all else.
	Keep(f Followed)

	// Position returns the revision of the rows. ok is false if there are none, or if they
	// are of something else.
	Position(ctx context.Context) (p Position, ok bool, err error)

	// Load begins to read all rows. Those that are there answer until it is finished.
	Load(ctx context.Context) (Load, error)

	// Apply changes rows. Of several rows with one key, the last counts. What is done twice
	// does no harm.
	Apply(ctx context.Context, rows []Row, p Position) error

	// Rows returns what is kept, and Has whether a row is of those that are.
	Rows(ctx context.Context) (map[Key]engine.State, error)
	Has(r *Row) bool

	// Heartbeat records that the stored rows include every write that the cluster had
	// committed age ago. It takes a duration so that no two clocks have to agree.
	Heartbeat(ctx context.Context, age time.Duration) error

	// Age returns the age of the stored heartbeat. ok is false if there is none.
	Age(ctx context.Context) (age time.Duration, ok bool, err error)

	// TakeOver makes the database serve a cluster, whose next writer then loads all rows.
	TakeOver(ctx context.Context, cluster served.Cluster) error

	Close() error
}

// Skipper is a Target that cannot store every item.
type Skipper interface {
	// OnSkip sets the function that is told of each skipped item, with the reason.
	OnSkip(report func(what string))
}

// Load takes all rows of a revision.
type Load interface {
	Add(ctx context.Context, rows []Row) error
	Finish(ctx context.Context, p Position) error
}

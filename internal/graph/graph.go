// Package graph holds relationships as a graph of integers. It is derived from the store, does
// not depend on a schema, and uses neither disk nor clock.
//
// A View is the graph at one revision: a Base (base.go), which is a sequence of bytes and may be
// memory-mapped, and a delta of later changes (delta.go). Build writes a base from the store's
// indexes, and View.Merge from a view.
//
// # Invariants
//
//   - A View never changes. Apply and Overlay return a new one that shares memory with it, so
//     readers need no revision numbers and never visit earlier versions of an edge.
//   - Every relationship is two edges with the same trait: Down from its resource, and Up from
//     its subject. Expired relationships are included.
//   - The nodes of a base are numbered by type and id. Nodes added later follow in order of
//     arrival. A node may have no edges. Numbers mean nothing outside their view.
//   - A row lists its nodes by id, wherever they are stored, so the order of evaluation does not
//     depend on when the last merge ran.
//   - The delta has one entry for each edge that differs from the base, and no other.
//   - A base node whose dirty bit is clear has no delta entry in any view of that base.
//   - Returned strings and slices may point into the base. Use them only within Guard, and copy
//     what is kept.
package graph

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/pemba-authz/pemba/internal/lib/thresholds"
)

// Node is the number of an object.
type Node = uint32

// None is the node of an object that the graph lacks. Its rows are empty.
const None = ^Node(0)

// Span is the nodes from First up to, but not including, End.
type Span struct{ First, End Node }

// Direction selects one of the two edges of a relationship.
type Direction uint8

const (
	Down Direction = iota // from the resource to the subject
	Up                    // from the subject to the resource
)

// Kind is a relationship without its ids.
type Kind struct{ Type, Relation, SubjectType, SubjectRelation string }

// KindID is the number of a Kind.
type KindID = uint32

// Change writes or deletes a relationship.
type Change struct {
	Kind
	Resource, Subject string // ids
	Trait             Trait
	Deleted           bool
}

type object struct{ typ, id string }

func (o object) compare(p object) int {
	return cmp.Or(strings.Compare(o.typ, p.typ), strings.Compare(o.id, p.id))
}

func (c *Change) ends(d Direction) (from, to object) {
	from = object{c.Type, c.Resource}
	to = object{c.SubjectType, c.Subject}
	if d == Up {
		return to, from
	}
	return from, to
}

// Provider is an optional interface of an engine.Reader.
type Provider interface {
	// GraphSource returns nil if the Reader will never have a graph. An exported Reader also returns
	// nil unless it is the argument, because a type that embeds it may override its reads.
	GraphSource(reader any) Source
}

// Source gives access to the graph of one revision. It is safe for concurrent use.
type Source interface {
	// View returns nil while there is no graph.
	View() *View
	// Count records reads that the graph served. It may find the graph damaged, so call View afterwards.
	Count(reads int)
	// Discard reports that reading the view failed. View then returns nil. Other sources keep
	// their views unless the graph is damaged.
	Discard(cause error)
	// Thresholds returns those of the evaluators.
	Thresholds() *thresholds.Evaluator
	// Seen records a key, and reports whether it was probably recorded before at this revision.
	Seen(key uint64) bool
	// Cached returns what Cache stored under a key at this revision, or nil. Keys may collide.
	Cached(key uint64) any
	Cache(key uint64, value any, bytes int64)
	// Kept and Keep are like Cached and Cache, but share their values among all revisions.
	Kept(key uint64) any
	Keep(key uint64, value any, bytes int64)
	// CacheLimit returns the size of the largest value that Cache and Keep store.
	CacheLimit() int64
	// Rewind may obtain a view if the Reader has made many reads without one. That uses at most
	// maxBytes, and calls pause at intervals. It returns only the error of pause.
	Rewind(pause func() error, maxBytes int64) error
	// Rewound reports whether the view was derived for an old revision, so that later requests
	// may not get it.
	Rewound() bool
}

// SourceOf returns the Source of a Reader, or nil.
func SourceOf(reader any) Source {
	if p, ok := reader.(Provider); ok {
		return p.GraphSource(reader)
	}
	return nil
}

var defaultThresholds = &thresholds.Default().Evaluator

// ThresholdsOf returns the thresholds of a Source, or the defaults if it is nil.
func ThresholdsOf(source Source) *thresholds.Evaluator {
	if source == nil {
		return defaultThresholds
	}
	return source.Thresholds()
}

// IsMemoryFault reports whether an error of Guard means that memory could not be read. Any other
// is caused by a programming error, or by bytes that no longer match their checksum.
func IsMemoryFault(err error) bool {
	var fault interface{ Addr() uintptr }
	return errors.As(err, &fault)
}

// Guard calls read, and returns an error if it faults, as it may on a mapped file that was
// truncated or cannot be paged in, or if it causes another runtime error.
func Guard(read func()) (err error) {
	defer func(before bool) {
		debug.SetPanicOnFault(before)
		switch p := recover().(type) {
		case nil:
		case runtime.Error:
			err = fmt.Errorf("reading the graph: %w\n%s", p, debug.Stack())
		default:
			panic(p)
		}
	}(debug.SetPanicOnFault(true))
	read()
	return nil
}

// Package accessdiff finds the checks whose results differ between two engines.
//
// scope.go, subjects.go and resources.go select what the change can reach. evaluate.go computes
// each permission for all subjects at once, as sets (set.go). A set that several resources use,
// or that the change cannot reach, is evaluated once while cache.go has room for it. results.go
// compares the sets of both sides.
// For one subject, restricted.go uses the lookups of the engine instead. For one resource,
// race.go uses whichever ends first. via.go finds through what the rows of a list come.
//
// Sets cannot decide two cases. If a check may fail, on a caveat, the depth limit or a cycle
// through an exclusion, the engine is asked. If a subject is conditional on both sides, its
// condition may have changed: term.go writes the permission as a formula over relationships,
// align.go cancels what both sides share, and suspects.go collects the subjects below the rest.
package accessdiff

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/lib/spool"
	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/schema"
)

// Comparison describes two states and the part of them to compare.
type Comparison struct {
	Before, After engine.Engine

	// Indexes list the objects of both states, except those that only Changed names.
	Indexes []engine.Enumerator

	// Changed are the relationships that were written, deleted or expired, apart from
	// Renamings. With Unlisted, others may differ too.
	Changed   []engine.Relationship
	Unlisted  bool
	Renamings []engine.Renaming // already applied to After.Reader

	// Streamed, if not nil, continues Changed with more than may fit in memory. It is read several
	// times, and must repeat any error.
	Streamed iter.Seq2[engine.Relationship, error]

	// Scratch takes the ids and results that exceed the request's memory. If it has a directory,
	// the caller must call Close.
	Scratch      spool.Config
	dictionaries []*spool.Dictionary

	Permissions       []Name        // empty: every permission
	Resource, Subject engine.Object // empty fields match everything
	SubjectRelation   string        // restricts Subject to its usersets of this relation

	// Within, if not nil, restricts the resources to these sorted ids, by type. All of them are examined.
	Within map[string][]string

	// MaxChecked is the number of resources of a type above the change up to which one Subject is
	// checked on each, without a lookup.
	MaxChecked int

	// Without Permissions, relations are compared if no permission uses them, if Checked names
	// them, or with AllRelations.
	Checked      []Name
	AllRelations bool

	Usersets bool // are also compared as subjects
	NewTypes bool // are compared too, as denying everything before

	// Visible, if not nil, restricts resources and subjects to some types.
	Visible func(typeName string) bool

	// Started, if not nil, gets a function that counts the resources that Run will visit.
	Started func(total func() (uint64, error))

	maxShortcutBytes int64                 // for Streamed; replaces half of the request's memory in tests
	maxKeptBytes     int64                 // for trim; likewise
	tuning           *thresholds.Evaluator // replaces those of Before.Reader, so that tests can use small worlds
}

// NoAccess returns a state that denies every check, so that a comparison with it lists all access.
// It has no schema, because "self" and usersets grant access without any relationship.
func NoAccess(now time.Time) engine.Engine {
	return engine.Engine{Schema: &schema.Schema{}, Reader: engine.NewMemory(), Now: now}
}

// Name is a relation or permission of a type.
type Name struct{ Type, Relation string }

// String returns "type#relation".
func (n Name) String() string { return n.Type + "#" + n.Relation }

func (n Name) subject(id string) engine.Subject {
	return engine.Subject{Object: engine.Object{Type: n.Type, ID: id}, Relation: n.Relation}
}

// Kind classifies a difference.
type Kind uint8

const (
	Gained Kind = iota + 1
	Lost
	Unsure // the condition may have changed, or a side has no result
)

// Result is the outcome of a check.
type Result struct {
	State engine.State
	Err   error // why there is no result
}

// Difference is a check whose result differs, or may differ.
type Difference struct {
	Kind          Kind
	Resource      engine.Object
	Permission    string
	Subject       engine.Subject // the wildcard stands for all of its type except Exceptions
	Exceptions    []string
	Before, After Result
}

// CaveatError means that a relationship has a caveat that the schema of its side lacks.
type CaveatError struct{ Relationship engine.Relationship }

func (e *CaveatError) Error() string {
	return fmt.Sprintf("the schema does not define the caveat of the stored relationship %s", e.Relationship)
}

// The sides, as indexes.
const (
	before = iota
	after
)

// run is the state of one call of Run.
type run struct {
	*Comparison
	algebra
	ctx              context.Context
	lookups          context.Context // see lookupContext
	race             *race           // nil unless all subjects of one resource are selected
	sides            [2]*engine.Engine
	err              error // the first failure of an evaluation
	steps, evaluated int

	affected       map[Name]bool
	changedCaveats map[string]bool
	listed         bool                              // AllChanged is the whole change
	edits          map[engine.SetRef][]engine.Object // changed direct subjects; nil unless they are listed and fit in memory
	reached        map[engine.Object]bool            // the objects above Changed; nil if unknown
	accessible     map[string][]string               // sorted ids that include all to which the one subject has access on either side, for the types where that is known
	kinds          []*subjectKind

	slots    map[string]int // the number of formulas of each type
	objects  map[engine.Object]*object
	stack    []frame
	vertices map[vertexKey]*vertex
	open     []*vertex
	cache    cache
	bytes    int // of objects and vertices
	working  int // the part of bytes that objects take
	work     int // reads, their entries and evaluations so far
}

func (c *Comparison) thresholds() *thresholds.Evaluator {
	return cmp.Or(c.tuning, graph.ThresholdsOf(graph.SourceOf(c.Before.Reader)))
}

func (c *Comparison) newRun(ctx context.Context) *run {
	r := &run{
		Comparison: c, algebra: newAlgebra(c.thresholds().MaxToggled), ctx: ctx, sides: [2]*engine.Engine{&c.Before, &c.After},
		slots: map[string]int{}, objects: map[engine.Object]*object{}, vertices: map[vertexKey]*vertex{},
		cache: cache{byType: map[string]map[string]*record{}, epoch: 1},
	}
	r.findAffected()
	return r
}

func (r *run) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

// Run calls visit for each examined resource after resume, in the order of type and id, with
// its changes in the order of permission and kind of subjects. It returns the errors of visit,
// ctx and the Readers, *engine.LimitError and *CaveatError.
func (c *Comparison) Run(ctx context.Context, resume engine.Object, visit func(engine.Object, []Change) error) error {
	r := c.newRun(ctx)
	r.cache.overflow.file.Config = c.Scratch
	r.cache.overflow.file.Memory = min(overflowBuffer, int(r.maxBytes()/64))
	defer r.cache.overflow.close()
	r.findKinds()
	targets := r.targets()
	if err := r.climb(); err != nil || r.err != nil {
		return cmp.Or(r.err, err)
	}
	lookups, cancel := lookupContext(ctx)
	defer cancel()
	r.lookups = lookups
	r.findAccessible(targets, resume)
	if r.err != nil {
		return r.err
	}
	if c.Started != nil {
		c.Started(func() (total uint64, _ error) {
			err := r.eachResource(targets, resume, func(engine.Object, []target) error {
				total++
				return nil
			})
			return total, err
		})
	}
	var found []Change
	return r.eachResource(targets, resume, func(o engine.Object, ofType []target) (err error) {
		if found, err = r.compareResource(found[:0], o, ofType); err != nil {
			return fmt.Errorf("comparing %s: %w", o, err)
		}
		if err := c.Err(); err != nil {
			return err
		}
		return cmp.Or(visit(o, found), c.Err())
	})
}

// stepsPerPause is the number of reads and checks between two pauses.
const stepsPerPause = 32

// step pauses at intervals, and fails if the comparison or the evaluation of sets has to end.
func (r *run) step() error {
	r.steps++
	if r.race != nil {
		if err := r.race.keepUp(); err != nil {
			return err
		}
	}
	if r.steps%stepsPerPause == 0 {
		return r.pause()
	}
	return r.ctx.Err()
}

// pause lets other requests go first.
func (r *run) pause() error {
	if r.Before.Pause != nil {
		return r.Before.Pause(r.ctx)
	}
	return r.ctx.Err()
}

// within applies the limit of lookups to what is held in memory for one resource.
func (r *run) within(n int, what string) error {
	limit := r.Before.Limits.Candidates
	if limit <= 0 {
		limit = engine.DefaultCandidates
	}
	if n > limit {
		return &engine.LimitError{What: what, Limit: int64(limit), Setting: r.Before.Limits.CandidatesSetting}
	}
	return nil
}

// eachEntry calls f for the entries of all pages of a list.
func (r *run) eachEntry(read func(from string) ([]engine.Entry, bool, error), f func(engine.Entry) error) error {
	for from := ""; ; {
		if err := r.step(); err != nil {
			return err
		}
		page, more, err := read(from)
		for i := 0; err == nil && i < len(page); i++ {
			from = page[i].ID
			err = f(page[i])
		}
		if err != nil || !more {
			return err
		}
	}
}

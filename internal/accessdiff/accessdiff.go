// Package accessdiff finds the checks whose results differ between two engines.
//
// Checking every pair is too slow, so it narrows them first. scope.go and resources.go select
// the permissions and resources that the change can reach. term.go writes a permission of one
// resource as a formula over its relationships, and align.go cancels what both sides share.
// Only subjects below the remainder can be affected: suspects.go collects these, once for each
// shared group. results.go then asks the engines, which alone decide the results.
package accessdiff

import (
	"context"
	"fmt"

	"github.com/pemba-authz/pemba/engine"
)

// Comparison describes two states and the part of them to compare.
type Comparison struct {
	Before, After engine.Engine

	// Indexes list the objects of both states, except those that only Changed or Unindexed name.
	Indexes   []engine.Enumerator
	Unindexed []engine.Relationship

	// Changed are the relationships that were written, deleted or expired, apart from
	// Renamings. With Unlisted, others may differ too.
	Changed   []engine.Relationship
	Unlisted  bool
	Renamings []engine.Renaming // already applied to After.Reader

	Permissions       []Name        // empty: every permission, and no relation
	Resource, Subject engine.Object // empty fields match everything

	// Without Permissions, relations are compared if no permission uses them, if Checked names
	// them, or with AllRelations.
	Checked      []Name
	AllRelations bool

	Usersets bool // are also compared as subjects

	// Visible, if not nil, restricts resources and subjects to some types.
	Visible func(typeName string) bool

	mostSuspects int // replaces defaultSuspects, so that tests can use small worlds
}

// Name is a relation or permission of a type.
type Name struct{ Type, Relation string }

// String returns "type#relation".
func (n Name) String() string { return n.Type + "#" + n.Relation }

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

func (r Result) equal(o Result) bool { return r.State == o.State && (r.Err == nil) == (o.Err == nil) }

// Difference is a check whose result differs, or may differ.
type Difference struct {
	Kind          Kind
	Resource      engine.Object
	Permission    string
	Subject       engine.Object // the wildcard stands for all of its type except Exceptions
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
	ctx   context.Context
	sides [2]*engine.Engine
	steps int

	affected       map[Name]bool
	changedCaveats map[string]bool
	edits          map[engine.SetRef][]engine.Object // changed direct subjects; nil unless Changed is the whole change
	reached        map[engine.SetRef]bool            // the sets above Changed; nil if unknown

	vertices map[vertexKey]*vertex
	open     []*vertex
	weight   int // of vertices
}

// Run calls visit for each examined resource after resume, in the order of type and id, with
// all its differences in the order of permission and subject. It returns the errors of visit,
// ctx and the Readers, *engine.LimitError and *CaveatError.
func (c *Comparison) Run(ctx context.Context, resume engine.Object, visit func(engine.Object, []Difference) error) error {
	r := &run{Comparison: c, ctx: ctx, sides: [2]*engine.Engine{&c.Before, &c.After}, vertices: map[vertexKey]*vertex{}}
	r.findAffected()
	targets := r.targets()
	if err := r.climb(targets); err != nil {
		return err
	}
	for _, ofType := range targets {
		typeName, from := ofType[0].Type, ""
		if typeName < resume.Type {
			continue
		} else if typeName == resume.Type {
			from = resume.ID
		}
		err := r.eachResource(typeName, from, func(o engine.Object) error {
			found, err := r.compareResource(o, ofType)
			if err != nil {
				return fmt.Errorf("comparing %s: %w", o, err)
			}
			return visit(o, found)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// stepsPerPause is the number of reads and checks between two pauses.
const stepsPerPause = 32

// step lets other requests go first at intervals, and fails if the comparison has to end.
func (r *run) step() error {
	if r.steps++; r.steps%stepsPerPause == 0 && r.Before.Pause != nil {
		if err := r.Before.Pause(r.ctx); err != nil {
			return err
		}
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
			from, err = page[i].ID, f(page[i])
		}
		if err != nil || !more {
			return err
		}
	}
}

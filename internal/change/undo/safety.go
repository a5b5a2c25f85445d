package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/accessdiff"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/schema"
)

// A plan is partial if it leaves out something that the undo of its whole commands would write:
// because of a filter, a selection of some of their revisions, an excluded subject or a replaced
// role. The safety check compares its result with both the present state and that whole undo (whole.go).

// Gain is a check that a partial undo allows, but neither the present state nor the whole undo.
type Gain struct {
	Resource   engine.Object
	Permission string
	Subject    engine.Object
}

// checkSafety sets Unsafe and Safe for an unsafe plan. The joint undo comes first, because it can
// turn the plan into a part of the whole undo.
func (p *Plan) checkSafety(ctx context.Context, src Source, now time.Time) error {
	if p.Unsafe != nil {
		return nil
	}
	if err := p.compareWithJoint(ctx, src, now); err != nil || p.Unsafe != nil {
		return err
	}
	gain, err := p.findWrongGain(ctx, src, now)
	if gain == nil {
		return err
	}
	p.Unsafe = gain
	safe, err := p.safeSelection(ctx, src)
	if err != nil {
		return err
	}
	return p.suggest(ctx, src, safe)
}

// findWrongGain returns nil if the plan is safe.
func (p *Plan) findWrongGain(ctx context.Context, src Source, now time.Time) (*Gain, error) {
	gain, err := p.compareWithWhole(ctx, src, now, asRepetitions)
	if gain != nil || err != nil || !p.ambiguous {
		return gain, err
	}
	return p.compareWithWhole(ctx, src, now, asDecisions)
}

func (p *Plan) compareWithWhole(ctx context.Context, src Source, now time.Time, ineffective reading) (*Gain, error) {
	planned := p.newView(src, now)
	whole, err := p.replayWhole(ctx, src, planned, ineffective)
	if whole == nil {
		return nil, err
	}
	defer whole.Close()
	g := &safetyCheck{plan: p, src: src, now: now, planned: planned, whole: whole.newView(src, now)}
	err = g.run(ctx)
	if err == nil {
		err = g.runWithoutUncertain(ctx, whole)
	}
	return g.result(err)
}

// result takes the error of a run.
func (g *safetyCheck) result(err error) (*Gain, error) {
	p := g.plan
	if err := cmp.Or(p.Err(), g.whole.Err()); err != nil {
		return nil, err
	}
	if err == nil || g.found != nil {
		return g.found, nil
	}
	for !p.config.Scope.AllTypes() && errors.Unwrap(err) != nil { // the resource may be another team's
		err = errors.Unwrap(err)
	}
	return nil, fmt.Errorf("checking that this part of the change is safe to undo (the whole change needs no such check): %w", err)
}

// safeSelection returns the selection of the whole undo, or nil if that is the plan's own. It adds
// Ineffective only if nothing else is left to add, because that can reverse a real revocation.
func (p *Plan) safeSelection(ctx context.Context, src Source) (*Selection, error) {
	s := p.requested
	splits := !s.Whole && (p.OtherRevisions > 0 || p.splitsCommand)
	s.Whole = s.Whole || splits
	switch {
	case len(s.Filters) > 0:
		return p.withoutFilters(ctx, src, s)
	case splits:
		return &s, nil
	case p.doubtful:
		s.Ineffective = true
		return &s, nil
	}
	return nil, nil
}

// withoutFilters widens a selection, but not to other actors' changes, which its filters left out.
func (p *Plan) withoutFilters(ctx context.Context, src Source, s Selection) (*Selection, error) {
	s.Filters = nil
	if s.Actor == "" && len(p.actors) == 1 && len(p.selection.single) == 0 { // a person must not widen to the key
		s.Actor = p.head(p.first).Actor
	}
	if s.Actor != "" {
		return &s, nil
	}
	own, err := p.ownRanges(ctx, src)
	s.Ranges = own
	return &s, err
}

// ownRanges returns ranges that select the whole undo without a filter or an actor.
func (p *Plan) ownRanges(ctx context.Context, src Source) (own []Range, _ error) {
	for _, requested := range p.requested.Ranges {
		pieces, err := p.withoutOthers(ctx, src, requested)
		if err != nil {
			return nil, err
		}
		own = append(own, pieces...)
	}
	return own, nil
}

// withoutOthers divides a range at the changes that the whole undo keeps. It drops the pieces that
// changed nothing, because one of a single revision would select that revision's requests.
func (p *Plan) withoutOthers(ctx context.Context, src Source, within Range) (pieces []Range, _ error) {
	first := within.First
	wanted := false // the piece that begins at first
	for reader, err := range (&related{[]Range{within}}).records(ctx, src, p.config, within.First-1, within.Last) {
		if err != nil {
			return nil, err
		}
		r := NewRecord(reader, p.config.Namespace)
		switch {
		case r.Err() != nil:
			return nil, r.Err()
		case p.omitsInWhole(r):
			wanted = wanted || Visible(r) || p.ignoresRequests(r)
		case Visible(r) && !r.Expiry:
			if wanted {
				pieces = append(pieces, Range{first, r.Revision - 1})
			}
			first = r.Revision + 1
			wanted = false
		}
	}
	if wanted {
		pieces = append(pieces, Range{first, within.Last})
	}
	return pieces, nil
}

type safetyCheck struct {
	plan           *Plan
	src            Source
	now            time.Time
	planned, whole *view
	found          *Gain
}

var errFound = errors.New("a wrong gain was found")

// run intersects what the plan gains over the present with what it gains over the whole undo. It
// lists the resources from the smaller difference, so that its cost follows the plan if that is
// one tenant of many, and the rest if that is one ban.
func (g *safetyCheck) run(ctx context.Context) error {
	rest := 0
	restricts := false
	for key, action := range g.rest {
		rest++
		restricts = restricts || g.plan.grants(&key, action)
	}
	if !restricts {
		return nil
	}
	updates := 0
	for _, err := range g.planned.changed {
		if err != nil {
			return err
		}
		updates++
	}
	for _, s := range g.plan.config.Schemas {
		for _, at := range g.times(s) {
			other, listed := g.comparisons(s, at)
			if updates < rest {
				listed, other = other, listed
			}
			if err := g.intersect(ctx, listed, other); err != nil {
				return err
			}
		}
	}
	return nil
}

// runWithoutUncertain changes the whole undo; see retractions.go.
func (g *safetyCheck) runWithoutUncertain(ctx context.Context, whole *replay) error {
	dropped, err := g.plan.dropUncertain(ctx, g.src, whole, g.now)
	if err != nil || !dropped {
		return err
	}
	g.whole = whole.newView(g.src, g.now)
	return g.run(ctx)
}

func (g *safetyCheck) comparisons(s *schema.Schema, at time.Time) (overPresent, overWhole accessdiff.Comparison) {
	present := g.plan.config.Engine
	present.Schema = s
	present.Reader = engine.Overlay(g.src, nil)
	present.Now = at
	present.Refuse = nil
	overPresent = accessdiff.Comparison{Before: present, After: present, Streamed: g.planned.changed, Scratch: g.plan.scratch}
	overPresent.After.Reader = g.planned
	overPresent.Indexes = []engine.Enumerator{g.src, g.planned, g.whole}
	for _, r := range (effect.Model{Schemas: []*schema.Schema{s}}).Roots() {
		overPresent.Permissions = append(overPresent.Permissions, accessdiff.Name{Type: r.Type.Name, Relation: r.Name})
	}
	overWhole = overPresent
	overWhole.Before.Reader = g.whole
	overWhole.Streamed = g.restKeys
	return overPresent, overWhole
}

// maxExpirations bounds the times of comparisons, besides the present and endOfTime.
const maxExpirations = 3

// endOfTime follows every expiration.
var endOfTime = time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)

// times returns when to compare. A ban that expires only postpones a wrong gain.
func (g *safetyCheck) times(s *schema.Schema) []time.Time {
	if !slices.ContainsFunc(s.Relations(), g.isExpiringExclusion) {
		return []time.Time{g.now}
	}
	var ends []time.Time
	for e := range g.whole.selected {
		for _, st := range []state{e.have, e.want} {
			if !st.alive(g.now) || st.expires.IsZero() || !g.plan.excluding[effect.KindOf(&e.key)] {
				continue
			}
			end := st.expires.Add(time.Millisecond)
			if i, found := slices.BinarySearchFunc(ends, end, time.Time.Compare); !found && i < maxExpirations {
				ends = slices.Insert(ends, i, end)
				ends = ends[:min(len(ends), maxExpirations)]
			}
		}
	}
	return slices.Concat([]time.Time{g.now}, ends, []time.Time{endOfTime})
}

func (g *safetyCheck) isExpiringExclusion(r *schema.Relation) bool {
	if !slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return a.Expiration }) {
		return false
	}
	for k, excludes := range g.plan.excluding {
		if excludes && k.Type == r.Type.Name && k.Relation == r.Name {
			return true
		}
	}
	return false
}

// rest yields the relationships in which the two results differ, with the action that leads from the
// whole undo to the plan.
func (g *safetyCheck) rest(yield func(engine.Relationship, effect.Action) bool) {
	for e := range g.whole.selected {
		if action := g.whole.stateOf(e, e.have).action(g.planned.stateFor(e), g.now); action != 0 && !yield(e.key, action) {
			return
		}
	}
	for e := range g.planned.selected { // these cannot affect a gain, so the whole undo omits them
		if g.planned.applies(e) && g.whole.find(e.key) == nil && !yield(e.key, e.have.action(e.want, g.now)) {
			return
		}
	}
}

func (g *safetyCheck) restKeys(yield func(engine.Relationship, error) bool) {
	for key := range g.rest {
		if !yield(key, nil) {
			return
		}
	}
	if err := cmp.Or(g.planned.Err(), g.whole.Err()); err != nil {
		yield(engine.Relationship{}, err)
	}
}

// intersect runs the other comparison for each resource on which the listed one has a gain.
func (g *safetyCheck) intersect(ctx context.Context, listed, other accessdiff.Comparison) error {
	defer listed.Close()
	other.Streamed = nil
	other.Unlisted = true
	return listed.Run(ctx, engine.Object{}, func(resource engine.Object, changes []accessdiff.Change) error {
		if !slices.ContainsFunc(changes, hasGain) {
			return cmp.Or(ctx.Err(), g.plan.config.Pause(ctx))
		}
		one := other
		one.Resource = resource
		defer one.Close()
		return one.Run(ctx, engine.Object{}, func(_ engine.Object, others []accessdiff.Change) error {
			for _, a := range changes {
				for _, b := range others {
					if subject, ok := commonGain(&a, &b); ok {
						g.found = &Gain{resource, a.Permission, subject}
						return errFound
					}
				}
			}
			return cmp.Or(ctx.Err(), g.plan.config.Pause(ctx))
		})
	})
}

// isGain includes a condition that may have changed.
func isGain(d accessdiff.Difference) bool {
	return d.Kind != accessdiff.Lost && d.After.Err == nil && d.After.State != engine.No
}

func hasGain(c accessdiff.Change) bool {
	for d := range c.All() {
		if isGain(d) {
			return true
		}
	}
	return false
}

// gains is what the subjects of one type gain in a permission.
type gains struct {
	everybody bool
	except    []string // sorted

	next  func() (accessdiff.Difference, bool)
	named engine.Object // the next other subject, in the order of ids; zero after the last
}

func (s *gains) advance() {
	for d, ok := s.next(); ok; d, ok = s.next() {
		switch {
		case !isGain(d):
		case d.Subject.IsWildcard():
			s.everybody = true
			s.except = d.Exceptions
		default:
			s.named = d.Subject.Object
			return
		}
	}
	s.named = engine.Object{}
}

// includes must be called for the subjects in the order of their ids.
func (s *gains) includes(subject engine.Object) bool {
	if _, excepted := slices.BinarySearch(s.except, subject.ID); s.everybody && !excepted {
		return true
	}
	return s.named == subject
}

// commonGain returns a subject that gains access in both changes.
func commonGain(a, b *accessdiff.Change) (subject engine.Object, found bool) {
	if a.Permission != b.Permission || a.SubjectType() != b.SubjectType() {
		return subject, false
	}
	var sides [2]gains
	for i, c := range []*accessdiff.Change{a, b} {
		next, stop := iter.Pull(c.All())
		defer stop()
		sides[i].next = next
		sides[i].advance()
	}
	if sides[0].everybody && sides[1].everybody {
		return engine.Object{Type: a.SubjectType(), ID: engine.Wildcard}, true
	}
	for sides[0].named.ID != "" || sides[1].named.ID != "" {
		first, second := &sides[0], &sides[1]
		if first.named.ID == "" || (second.named.ID != "" && second.named.ID < first.named.ID) {
			first, second = second, first
		}
		if second.includes(first.named) {
			return first.named, true
		}
		first.advance()
	}
	return subject, false
}

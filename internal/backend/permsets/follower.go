package permsets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// Reason says why all rows must be read again.
type Reason string

// The possible reasons.
const (
	SchemaChanged Reason = "the schema changed what is followed"
	ListChanged   Reason = "the list of what is followed changed"
	TokenTooOld   Reason = "the changes after the token are no longer kept"
	TooMuch       Reason = "one change touches more rows than are compared"

	layoutChanged Reason = "the cluster was upgraded and now uses derived sets"
	namesChanged  Reason = "the cluster was upgraded and renamed derived sets"
)

// Step is the difference between two revisions.
type Step struct {
	Before, After *View // valid until the next step
	Changes       engine.SetChanges

	Rebuild  Reason       // if not "", Changes is empty, and all rows of After must be read again
	Affected []Permission // permissions that a change of the schema or the list affects

	changed []engine.Relationship // nil if they were too many
}

// Follower reports what changed from one revision to the next. It must be closed.
type Follower struct {
	source   *Source
	own      List // nil: follow the list of the cluster
	before   *View
	view     *View // of the newest revision that was compared
	expiries expiries
	finder   finder
	start    *Step     // the first step, if it is known from the start
	stepped  time.Time // when the last step was found
}

// mostChanged is the default of Source.MostChanged.
const mostChanged = 1_000_000

// longestDiff is the default of Source.LongestDiff.
const longestDiff = time.Minute

// Follow returns a follower that starts after the revision of a token, or at the newest
// revision if the token is empty. A nil list means the list of the cluster.
func (s *Source) Follow(ctx context.Context, list List, after string) (*Follower, error) {
	f := &Follower{source: s, own: list}
	c := replica.Consistency{Mode: replica.FullyConsistent}
	if after != "" {
		c = replica.Consistency{Mode: replica.AtExactSnapshot, Token: after}
	}
	snap, err := s.Replica.AnyClock().Snapshot(ctx, c)
	tooOld := after != "" && IsGone(err)
	if tooOld {
		snap, err = s.Replica.AnyClock().Snapshot(ctx, replica.Consistency{Mode: replica.FullyConsistent})
	}
	if err != nil {
		return nil, err
	}
	if f.view, err = s.View(snap, list); err != nil {
		return nil, err
	}
	if tooOld {
		f.start = &Step{After: f.view, Rebuild: TokenTooOld}
	}
	if err := f.expiries.fill(ctx, f.view); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// IsGone reports whether an error means that the changes after a token are no longer
// available.
func IsGone(err error) bool {
	if _, ok := errors.AsType[*store.ExpiredRevisionError](err); ok {
		return true
	}
	fault, ok := errors.AsType[*replica.TokenError](err)
	return ok && fault.Fault != replica.TokenGarbage
}

// View returns the view of the newest revision that was compared. The follower closes it.
func (f *Follower) View() *View { return f.view }

// Overdue reports whether a relationship has expired that the view still contains.
func (f *Follower) Overdue() bool { return f.expiries.due(f.source.Now()) }

// Close closes the views of the follower.
func (f *Follower) Close() {
	for _, v := range []*View{f.before, f.view} {
		if v != nil {
			v.Close()
		}
	}
}

// Next waits for a new revision and returns what changed since the last step. One step
// can cover several revisions. Next returns nil if there is no new revision within the
// idle time.
func (f *Follower) Next(ctx context.Context, idle time.Duration) (*Step, error) {
	if step := f.start; step != nil {
		f.start = nil
		return step, nil
	}
	all, err := f.finder.find(ctx, f.source, f.view, idle)
	if err != nil {
		return nil, err
	}
	if !all {
		idle = 0
	} else if left := f.source.Pace - time.Since(f.stepped); left > 0 {
		select {
		case <-time.After(left):
		case <-ctx.Done():
		}
	}
	head, err := f.wait(ctx, idle)
	if err != nil || head <= f.view.Revision() {
		return nil, err
	}
	snap, err := f.source.Replica.AnyClock().SnapshotAt(head)
	if err != nil {
		return nil, err
	}
	after, err := f.source.viewAfter(f.view, snap, f.own)
	if err != nil {
		return nil, err
	}
	if f.before != nil {
		f.before.Close()
	}
	f.before = f.view
	f.view = after
	step, err := f.compare(ctx)
	f.stepped = time.Now()
	return step, err
}

// wait waits for a new revision. If there is none, but a followed relationship has
// expired, it writes an empty transaction. This creates a revision for the expiration,
// which is the same on every node.
func (f *Follower) wait(ctx context.Context, idle time.Duration) (store.Revision, error) {
	waiting, cancel := context.WithTimeout(ctx, idle)
	defer cancel()
	head, err := f.source.Replica.WaitFor(waiting, f.view.Revision()+1)
	switch {
	case err == nil:
		return head, nil
	case ctx.Err() != nil:
		return 0, ctx.Err()
	case waiting.Err() == nil:
		return 0, err
	}
	if err := f.source.checkClock(f.view); err != nil {
		return 0, err
	}
	if f.expiries.due(f.source.Now()) {
		_, err := f.source.Replica.Propose(ctx, replica.Proposal{})
		if _, later := errors.AsType[*replica.UnavailableError](err); err != nil && !later {
			return 0, err
		}
	}
	return 0, f.source.Replica.Stale()
}

func (f *Follower) compare(ctx context.Context) (*Step, error) {
	done, err := f.source.Work(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	step := &Step{Before: f.before, After: f.view}
	if !slices.Equal(f.before.List, f.view.List) {
		step.Rebuild = ListChanged
		step.Affected = differing(f.before.List, f.view.List)
	} else if f.before.Schema != f.view.Schema {
		step.Affected = affected(f.view.List, f.before.Schema, f.view.Schema)
		if len(step.Affected) > 0 {
			step.Rebuild = SchemaChanged
		}
	}
	if step.Rebuild == "" && f.before.oldestLayout() != f.view.oldestLayout() {
		step.Rebuild = namesChanged
		if f.before.oldestLayout() == resolvedLayout {
			step.Rebuild = layoutChanged
		}
	}
	if step.Rebuild == "" && f.view.reader != nil {
		step.changed, err = f.changed(ctx)
		if err == nil {
			step.Changes, err = f.diff(ctx, step.changed)
		}
		if _, tooMuch := errors.AsType[*engine.LimitError](err); !tooMuch {
			return step, err
		}
		step.Rebuild = TooMuch
		cmp.Or(f.source.Log, slog.Default()).InfoContext(ctx, "permission sets must be reloaded", "revision", f.view.Revision(), "error", err)
	}
	// Changes were skipped, so what was kept up to date by them is found again.
	f.finder = finder{}
	return step, f.expiries.fill(ctx, f.view)
}

// diff returns the rows that differ between the two views. An *engine.LimitError means
// that reading all rows again is cheaper.
func (f *Follower) diff(ctx context.Context, changed []engine.Relationship) (engine.SetChanges, error) {
	before := f.before.reader
	if before.Plan != f.view.reader.Plan { // the schema or the layout changed, but not for the followed permissions
		before = f.source.reader(f.before, f.view.reader.Plan)
	}
	if f.view.reader.Plan == f.finder.plan {
		before.Resolved = nil
		f.finder.lend(f.view)
	}
	return f.source.diffSets(ctx, before, f.view.reader, changed)
}

// diffSets is engine.DiffSets within the time limit.
func (s *Source) diffSets(ctx context.Context, before, after *engine.SetReader, changed []engine.Relationship) (engine.SetChanges, error) {
	longest := cmp.Or(s.LongestDiff, longestDiff)
	ctx, cancel := context.WithTimeoutCause(ctx, longest, &engine.LimitError{What: "seconds to compare two revisions", Limit: int64(longest.Seconds())})
	defer cancel()
	changes, err := engine.DiffSets(ctx, before, after, changed)
	if err != nil && len(changed) > 0 {
		first := &changed[0]
		err = fmt.Errorf("%d changed relationships, the first in %s#%s: %w", len(changed), first.Resource.Type, first.Relation, cmp.Or(context.Cause(ctx), err))
	}
	return changes, err
}

// changed returns the relationships that were written or deleted, or that expired.
func (f *Follower) changed(ctx context.Context) ([]engine.Relationship, error) {
	most := cmp.Or(f.source.MostChanged, mostChanged)
	written := map[engine.Relationship]bool{}
	selector := f.view.selector()
	for record, err := range f.view.snap.Records(ctx, f.before.Revision(), f.source.Pause) {
		if err != nil {
			return nil, err
		}
		for c := range record.Changes(selector) {
			written[c.Relationship.Key()] = true
			if len(written) > most {
				return nil, &engine.LimitError{What: "changed relationships in one comparison", Limit: int64(most)}
			}
			if c.Op != store.Delete {
				f.expiries.add(&c.Relationship)
			}
		}
	}
	changed := slices.AppendSeq(make([]engine.Relationship, 0, len(written)), maps.Keys(written))
	if f.view.Time.Before(f.before.Time) { // the log's time was reset, which revives relationships
		if err := f.expiries.fill(ctx, f.view); err != nil {
			return nil, err
		}
		for _, e := range f.expiries.queue {
			if !e.at.After(f.before.Time) {
				changed = append(changed, e.relationship)
			}
		}
	}
	f.expiries.pass(f.view.Time, func(r engine.Relationship) { changed = append(changed, r) })
	if err := f.expiries.trim(ctx, f.view); err != nil {
		return nil, err
	}
	slices.SortFunc(changed, engine.Relationship.Compare)
	return slices.Compact(changed), nil
}

// selector selects the changes that can affect rows: those of the resource types that the followed
// permissions depend on, and those whose subject has rows as soon as anything names it.
func (v *View) selector() store.Selector {
	types := map[store.Filter]bool{}
	for _, p := range v.List {
		if r, _, err := p.relation(v.Schema); err == nil {
			for _, below := range engine.MadeOf(r) {
				types[store.Filter{Namespace: v.snap.namespace, ResourceType: below.Type.Name}] = true
			}
		}
	}
	filters := slices.Collect(maps.Keys(types))
	for _, t := range v.Schema.Types() {
		if v.reader.Plan.ListsSubjects(t) {
			filters = append(filters, store.Filter{Namespace: v.snap.namespace, Subject: &store.SubjectFilter{Type: t.Name}})
		}
	}
	return store.Select(filters...)
}

// differing returns the permissions that are in only one of two lists, or that differ
// between them.
func differing(a, b List) List {
	var out List
	for _, p := range slices.Concat(a, b) {
		if !slices.Contains(a, p) || !slices.Contains(b, p) {
			out = append(out, p)
		}
	}
	return out.Sorted()
}

// affected returns the permissions of a list whose definition is different in a new
// schema, including everything that they depend on.
func affected(list List, old, new *schema.Schema) List {
	var out List
	changes := schema.Diff(old, new)
	for _, p := range list {
		before, _, err := p.relation(old)
		after, _, err2 := p.relation(new)
		if (err == nil) != (err2 == nil) || (err == nil && (concerns(changes, before) || concerns(changes, after))) {
			out = append(out, p)
		}
	}
	return out
}

// concerns reports whether any change affects something that a relation depends on.
func concerns(changes []schema.Change, r *schema.Relation) bool {
	made := map[string]bool{}
	for _, below := range engine.MadeOf(r) {
		made[below.String()] = true
		made[below.Type.Name] = true
		for _, a := range below.Allowed {
			if a.Caveat != nil {
				made["caveat "+a.Caveat.Name] = true
			}
		}
	}
	return slices.ContainsFunc(changes, func(c schema.Change) bool {
		switch {
		case c.Comment(), c.Constraint != nil:
			return false
		case c.Relation != nil:
			return made[c.Relation.String()]
		case c.Caveat != nil:
			return made["caveat "+c.Caveat.Name]
		}
		return made[c.Type.Name]
	})
}

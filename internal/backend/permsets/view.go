package permsets

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// depth is the longest chain of relationships that is followed to compute rows. It is
// more than a check allows, because no caller waits for a single answer here.
const depth = 1000

// Source is what rows are computed from.
type Source struct {
	Replica *replica.Replica
	Now     func() time.Time
	Limits  engine.Limits
	Pause   func(context.Context) error // see engine.Engine.Pause
	Log     *slog.Logger                // nil: the default logger

	// Store, unless nil, returns the store whose rows are computed instead of the main schema's.
	Store func(*replica.Snapshot) (*Store, error)

	// Unanswered, unless nil, is told how often sets had no answer because of their data.
	Unanswered func(n int)

	// Select, unless nil, narrows or refuses the list of each view.
	Select func(*schema.Schema, List) (List, error)

	// DerivedSets, unless nil, reports whether the rows of a revision may link to derived sets.
	// Consumers resume on any member, so the answer must depend only on the revision.
	DerivedSets func(*replica.Snapshot) bool

	// AnswersOnly says that the caller reads only Step.Answers. These do not depend on the layout
	// of the rows, so the newest layout is used at every revision, and never changes.
	AnswersOnly bool

	// Pace is the least pause between two steps of a follower. Comparing many changes
	// together costs little more than comparing one, so without it frequent writes would
	// keep a processor busy.
	Pace time.Duration

	// MostChanged is the number of changed relationships that are compared at once. 0
	// means 1,000,000.
	MostChanged int

	// LongestDiff is how long two revisions are compared before all rows are read instead.
	// 0 means a minute.
	LongestDiff time.Duration

	// Work waits until the caller may use a processor. The caller must call done at the
	// end.
	Work func(context.Context) (done func(), err error)
}

// View has the rows for a list of permissions at one revision. It must be closed.
type View struct {
	List   List
	Schema *schema.Schema
	Time   time.Time // of the revision; it decides what has expired, so that all nodes agree

	source *Source
	snap   *snapshot
	reader *engine.SetReader

	layout layout
}

// layout is how rows express intersections and exclusions.
type layout int

const (
	resolvedLayout layout = iota // without derived sets
	derivedLayout                // see engine.SetPlan.WithDerivedSets
	stableLayout                 // see engine.SetPlan.WithStableRestrictions
)

func (s *Source) layoutAt(snap *replica.Snapshot) layout {
	switch {
	case s.AnswersOnly:
		return stableLayout
	case s.DerivedSets == nil || !s.DerivedSets(snap):
		return resolvedLayout
	case snap.AllowsStableRestrictions():
		return stableLayout
	}
	return derivedLayout
}

// View returns the view of a snapshot. If that fails, it closes the snapshot. A nil list
// means the list of the cluster. Permissions that are not in the schema are left out.
func (s *Source) View(snap *replica.Snapshot, list List) (*View, error) {
	return s.viewAfter(nil, snap, list)
}

// viewAfter is View, but reuses the plan of the view before if the schema, the list and
// the layout are the same.
func (s *Source) viewAfter(before *View, snap *replica.Snapshot, list List) (*View, error) {
	v, err := s.newView(snap, list)
	if err == nil && s.Select != nil {
		v.List, err = s.Select(v.Schema, v.List)
	}
	if err == nil {
		err = s.checkClock(v)
	}
	if err != nil {
		snap.Close()
		return nil, err
	}
	v.source = s
	v.layout = s.layoutAt(snap)
	if before != nil && before.reader != nil && before.Schema == v.Schema && slices.Equal(before.List, v.List) && before.layout == v.layout {
		v.reader = s.reader(v, before.reader.Plan)
	} else {
		v.reader = s.reader(v, v.plan(v.layout))
	}
	return v, nil
}

// checkClock refuses a view that expirations could change while the clock is disputed.
func (s *Source) checkClock(v *View) error {
	fault := s.Replica.ClockFault()
	if fault == nil {
		return nil
	}
	for _, p := range v.List {
		if r, _, err := p.relation(v.Schema); err == nil && replica.ExpirationsAffect(v.Schema, r) {
			return fault
		}
	}
	return nil
}

func (s *Source) newView(snap *replica.Snapshot, list List) (v *View, err error) {
	owner := &Store{Key: Key}
	if s.Store != nil {
		owner, err = s.Store(snap)
	} else if owner.Schema, err = snap.Schema(); errors.Is(err, store.ErrNoSchema) {
		owner.Schema = &schema.Schema{}
		err = nil
	}
	if err != nil {
		return nil, err
	}
	if list == nil {
		if list, _, err = StoredIn(snap, owner.Key); err != nil {
			return nil, err
		}
	}
	v = &View{List: list.In(owner.Namespace), Schema: owner.Schema, snap: &snapshot{Snapshot: snap, namespace: owner.Namespace}}
	v.Time, err = snap.Time()
	return v, err
}

// plan returns nil if the schema has none of the permissions in the list.
func (v *View) plan(l layout) *engine.SetPlan {
	var follow []*schema.Relation
	var subjects []*schema.Type
	for _, p := range v.List {
		r, t, err := p.relation(v.Schema)
		if err != nil {
			continue
		}
		if !slices.Contains(follow, r) {
			follow = append(follow, r)
		}
		if !slices.Contains(subjects, t) {
			subjects = append(subjects, t)
		}
	}
	if len(follow) == 0 {
		return nil
	}
	plan := engine.NewSetPlan(v.Schema, follow, subjects)
	switch l {
	case stableLayout:
		return plan.WithStableRestrictions()
	case derivedLayout:
		return plan.WithDerivedSets()
	case resolvedLayout:
	}
	return plan
}

// oldestLayout returns the oldest layout that has the same rows as the view.
func (v *View) oldestLayout() layout {
	switch {
	case v.reader == nil || !v.reader.Plan.HasDerivedSets():
		return resolvedLayout
	case v.reader.Plan.HasStableRestrictions():
		return stableLayout
	}
	return derivedLayout
}

// reader returns a reader of the view's snapshot. The plan can be that of a later schema
// if both schemas define the followed permissions in the same way.
func (s *Source) reader(v *View, plan *engine.SetPlan) *engine.SetReader {
	if plan == nil {
		return nil
	}
	limits := s.Limits
	limits.Depth = depth
	return &engine.SetReader{
		Plan:      plan,
		Engine:    &engine.Engine{Schema: plan.Schema(), Reader: v.snap, Now: v.Time, Limits: limits, Pause: s.Pause, OpenFGA: s.Store != nil},
		Mentioned: v.mentioned,
	}
}

// mentioned reports whether any relationship has the object as its resource or subject.
func (v *View) mentioned(o engine.Object) (bool, error) {
	for _, f := range []store.Filter{
		{ResourceType: o.Type, ResourceID: o.ID}, {Subject: &store.SubjectFilter{Type: o.Type, ID: o.ID}},
	} {
		for _, err := range v.snap.Relationships(context.Background(), f, nil) {
			return err == nil, err
		}
	}
	return false, nil
}

// Close releases the snapshot.
func (v *View) Close() {
	if v.reader != nil && v.source.Unanswered != nil {
		v.source.Unanswered(v.reader.Unanswered)
		v.reader.Unanswered = 0
	}
	v.snap.Close()
}

// Token returns the token of the revision.
func (v *View) Token() string { return v.snap.Token() }

// Revision returns the revision of the view.
func (v *View) Revision() store.Revision { return v.snap.Revision() }

// Rows yields the rows of each object that has any, sorted by type and id, starting with
// the object from. It stops after an error.
func (v *View) Rows(ctx context.Context, from engine.Object) iter.Seq2[*ObjectRows, error] {
	return func(yield func(*ObjectRows, error) bool) {
		if v.reader == nil {
			return
		}
		for o, err := range v.objects(ctx, from) {
			rows := engine.NewSetRows()
			if err == nil {
				err = v.reader.Rows(ctx, o, rows)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if len(rows.Members)+len(rows.Links) > 0 && !yield(&ObjectRows{o, rows}, nil) {
				return
			}
		}
	}
}

// RowsAfter yields single rows, in the order of Rows and engine.SetReader.RowsAfter. It starts
// after a subject in a set, or at the set's object if the set has no relation. It stops after an
// error.
func (v *View) RowsAfter(ctx context.Context, set, subject engine.SetRef) iter.Seq2[engine.SetRow, error] {
	return func(yield func(engine.SetRow, error) bool) {
		if v.reader == nil {
			return
		}
		for o, err := range v.objects(ctx, set.Object) {
			if err != nil {
				yield(engine.SetRow{}, err)
				return
			}
			from := set
			if o != set.Object {
				from = engine.SetRef{Object: o}
			}
			for row, err := range v.reader.RowsAfter(ctx, from, subject) {
				if !yield(row, err) || err != nil {
					return
				}
			}
		}
	}
}

// ResumesAtRows reports whether every member that can serve the revision has RowsAfter.
func (v *View) ResumesAtRows() bool { return v.snap.AllowsStableRestrictions() }

// Resolved returns the sets of an object whose members are listed one by one because of an
// operator.
func (v *View) Resolved(ctx context.Context, o engine.Object) ([]engine.SetRef, error) {
	return v.reader.ResolvedSets(ctx, o)
}

// Everybody returns the subject types whose subjects are all in a set, without an
// exception.
func (v *View) Everybody(ctx context.Context, set engine.SetRef) ([]string, error) {
	members, err := v.reader.Members(ctx, set)
	if err != nil {
		return nil, err
	}
	var types []string
	for m, state := range members {
		if m.ID == engine.Wildcard && state == engine.Yes {
			types = append(types, m.Type)
		}
	}
	types = slices.DeleteFunc(types, func(t string) bool {
		for m, state := range members {
			if m.Type == t && state != engine.Yes {
				return true
			}
		}
		return false
	})
	slices.Sort(types)
	return types, nil
}

// ObjectRows are the rows of one object.
type ObjectRows struct {
	Object engine.Object
	engine.SetRows
}

// objects yields every object that may have rows.
func (v *View) objects(ctx context.Context, from engine.Object) iter.Seq2[engine.Object, error] {
	return func(yield func(engine.Object, error) bool) {
		types := slices.Clone(v.Schema.Types())
		slices.SortFunc(types, func(a, b *schema.Type) int { return strings.Compare(a.Name, b.Name) })
		for _, t := range types {
			if t.Name < from.Type || !v.reader.Plan.Lists(t) {
				continue
			}
			first := ""
			if t.Name == from.Type {
				first = from.ID
			}
			for o, err := range v.ofType(ctx, t, first) {
				if !yield(o, err) || err != nil {
					return
				}
			}
		}
	}
}

// ofType yields the objects of one type, sorted by id. Objects that appear only as
// subjects are included where the plan needs them. They are few enough to be sorted in
// memory.
func (v *View) ofType(ctx context.Context, t *schema.Type, first string) iter.Seq2[engine.Object, error] {
	return func(yield func(engine.Object, error) bool) {
		subjects, err := v.namedAsSubjects(ctx, t, first)
		if err != nil {
			yield(engine.Object{}, err)
			return
		}
		for o, err := range v.snap.resources(ctx, t, first) {
			for err == nil && len(subjects) > 0 && subjects[0] <= o.ID {
				if id := subjects[0]; id < o.ID && !yield(engine.Object{Type: t.Name, ID: id}, nil) {
					return
				}
				subjects = subjects[1:]
			}
			if !yield(o, err) || err != nil {
				return
			}
		}
		for _, id := range subjects {
			if !yield(engine.Object{Type: t.Name, ID: id}, nil) {
				return
			}
		}
	}
}

func (v *View) namedAsSubjects(ctx context.Context, t *schema.Type, first string) ([]string, error) {
	if !v.reader.Plan.ListsSubjects(t) {
		return nil, nil
	}
	var ids []string
	for r, err := range v.snap.Relationships(ctx, store.Filter{Subject: &store.SubjectFilter{Type: t.Name}}, nil) {
		if err != nil {
			return nil, err
		}
		if id := r.Subject.ID; id >= first && id != engine.Wildcard && (len(ids) == 0 || ids[len(ids)-1] != id) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

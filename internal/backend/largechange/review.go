package largechange

import (
	"cmp"
	"context"
	"errors"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// Each of Pemba's own deletes that does not name its relationships is reviewed by package gain, at the
// newest revision before it writes. The review reads all types, whatever the scope of the caller's key.

// rulesOf remembers the analysis of the main schema, which every delete needs.
func (s *Runner) rulesOf(main *schema.Schema) *gain.Rules {
	rules := s.rules.Load()
	if rules == nil || rules.Schemas[0] != main {
		rules = gain.NewRules(main)
		s.rules.Store(rules)
	}
	return rules
}

func (s *Runner) rulesAt(snap *replica.Snapshot) (*gain.Rules, error) {
	state, err := s.SuspensionAt(snap)
	if err != nil {
		return nil, err
	}
	return s.rulesOf(state.Original), nil
}

// stateOf takes the zero namespace for the main schema.
func (s *Runner) stateOf(ctx context.Context, snap *replica.Snapshot, rules *gain.Rules, in store.Namespace) gain.State {
	var main store.Namespace
	e := engine.Engine{Now: s.Now(), Limits: s.Limits.Engine, Pause: backend.Pause, OpenFGA: in != main}
	return gain.State{
		Rules: rules, Snap: snap, Namespace: in, Engine: e, Scratch: s.NewSpool(store.Delete).Scratch, Work: s.Work,
		ModelID: s.Stores.ModelID, AllowsRemaining: backend.AllowsRemaining(ctx),
	}
}

// newReview prepares that of a delete by filters. It returns nil if the delete needs none.
func (s *Runner) newReview(ctx context.Context, t Target, snap *replica.Snapshot, filters []store.Filter) (*gain.Delete, error) {
	if backend.AllowsGain(ctx) {
		return nil, nil
	}
	rules, err := t.rules(ctx, snap)
	if err != nil || !rules.MayLift(filters) {
		return nil, err
	}
	return s.stateOf(ctx, snap, rules, filters[0].Namespace).ByFilters(ctx, filters), nil
}

// ReviewFilters returns the verdict on a delete by filters that is not written. in is nil for the main schema.
func (s *Runner) ReviewFilters(ctx context.Context, snap *replica.Snapshot, in *openfga.State, filters []store.Filter) (*gain.Verdict, error) {
	t := s.MainSchema()
	if in != nil {
		var err error
		t, err = s.TargetAt(ctx, snap, in.ID)
		if err != nil {
			return nil, err
		}
	}
	review, err := s.newReview(ctx, t, snap, filters)
	if review == nil {
		return nil, err
	}
	return review.Review(ctx)
}

// ReviewBefore is ReviewFilters for the delete that a revision has committed. It returns nil if that is too old.
func (s *Runner) ReviewBefore(ctx context.Context, rev store.Revision, in *openfga.State, filters []store.Filter) (*gain.Verdict, error) {
	snap, err := s.Replica.AnyClock().SnapshotAt(rev - 1)
	if err != nil {
		return nil, nil
	}
	defer snap.Close()
	return s.ReviewFilters(ctx, snap, in, filters)
}

var errNeedsReview = errors.New("the delete needs a review")

// tryUnreviewed calls write unless the filters can lift a restriction, and otherwise returns errNeedsReview.
// It asks this node's main schema, so that a delete without restrictions waits for no other member. If
// that schema was outdated, the admission of write's transactions returns the same error.
func (s *Runner) tryUnreviewed(ctx context.Context, filters []store.Filter, write func(context.Context) error) error {
	if backend.AllowsGain(ctx) {
		return write(ctx)
	}
	liftsNothing := func(snap *replica.Snapshot) error {
		rules, err := s.rulesAt(snap)
		if err != nil || rules.MayLift(filters) {
			return errNeedsReview
		}
		return nil
	}
	snap, err := s.localSnapshot()
	if err != nil {
		return errNeedsReview
	}
	err = liftsNothing(snap)
	snap.Close()
	if err != nil {
		return err
	}
	return write(backend.WithAssumption(ctx, liftsNothing))
}

// assumingRules makes a delete by filters return ErrOutdated if a later schema turns more of its matches
// into restrictions. Its hold watches only those of the reviewed rules.
func (s *Runner) assumingRules(ctx context.Context, reviewed *gain.Rules, filters []store.Filter) context.Context {
	if backend.AllowsGain(ctx) {
		return ctx
	}
	return backend.WithAssumption(ctx, func(snap *replica.Snapshot) error {
		rules, err := s.rulesAt(snap)
		if err == nil && rules != reviewed && rules.AddsRestriction(reviewed, filters) {
			return ErrOutdated
		}
		return err
	})
}

// refusal prefers the errors that the delete would have anyway. A key that may not write thus learns nothing.
func (s *Runner) refusal(ctx context.Context, t Target, snap *replica.Snapshot, tx store.Transaction, verdict *gain.Verdict) error {
	if !verdict.Refuses() {
		return nil
	}
	err := t.admit(ctx, &tx)
	if err == nil && t.Store() == nil {
		_, err = s.validateDelete(ctx, snap, tx)
	}
	return cmp.Or(err, verdict.Refusal(namesIn(ctx, t.Store())))
}

// compareForPlan sets DeletesMayGrant for a key with a scope, whose own comparison misses other types.
func (s *Runner) compareForPlan(ctx context.Context, snap *replica.Snapshot, tx store.Transaction, p *Plan) (compared bool, _ error) {
	rules, err := p.Target.rules(ctx, snap)
	if err != nil {
		return false, err
	}
	filters := filtersOf(&tx)
	if !backend.AllowsGain(ctx) && rules.MayLift(filters) { // the review has decided it
		p.DeletesMayGrant = p.Verdict.MayLift()
		return true, nil
	}
	if scope.Of(ctx).AllTypes() || p.Target.Store() != nil {
		return false, nil
	}
	for _, u := range tx.Updates {
		if r := u.Relationship; u.Op == store.Delete || !r.Trait.Alive(s.Now()) {
			subject := &store.SubjectFilter{Type: r.Subject.Type, ID: r.Subject.ID, Relation: &r.Subject.Relation}
			filters = append(filters, store.Filter{ResourceType: r.Resource.Type, ResourceID: r.Resource.ID, Relation: r.Relation, Subject: subject})
		}
	}
	if len(filters) > s.Limits.Updates { // each is matched against the others
		return false, nil
	}
	var main store.Namespace
	verdict, err := s.stateOf(ctx, snap, rules, main).ByFilters(ctx, filters).Review(ctx)
	p.DeletesMayGrant = verdict != nil
	return true, err
}

// reviewCascade exempts from a cascade what its verdict keeps.
func (s *Runner) reviewCascade(ctx context.Context, snap *replica.Snapshot, p *CascadePlan) error {
	if backend.AllowsGain(ctx) {
		return nil
	}
	rules, err := p.Target.rules(ctx, snap)
	if err != nil {
		return err
	}
	d := gain.Delete{State: s.stateOf(ctx, snap, rules, p.Store.Filter().Namespace), All: p.Relationships, Has: p.Deletes, Subject: p.Root, Urgent: p.urgent}
	d.Erases = func(o engine.Object) bool { return p.Member == nil && p.Has(o) && !(o == p.Root && p.KeptInPortal) }
	if p.Member != nil {
		d.Subject = p.Member.Object
	}
	verdict, err := d.Review(ctx)
	p.Plan.Verdict = verdict
	if d.ReliesOnOthers() { // a round deletes only what it has listed
		p.hold = newHold(&d, nil)
	}
	switch {
	case verdict.Uncompared(): // a repetition finds the rest through the links
		p.Keep(func(r *engine.Relationship) bool {
			return verdict.Keeps(r) || (p.Member == nil && (p.NamesParent(r) || p.NamesOwned(r)))
		})
	case verdict.Limits():
		p.Keep(verdict.Keeps)
	}
	return cmp.Or(err, p.Err())
}

// Refusal returns the error of a cascade that would give access, or strand grants.
func (p *CascadePlan) Refusal(ctx context.Context) error {
	if err := p.Plan.Verdict.Refusal(p.names(ctx)); err != nil || p.hadMember {
		return err
	}
	return p.stranded
}

func (t *cascadeTarget) visible(ctx context.Context) func(typeName string) bool {
	return visibleIn(ctx, t.Store)
}

func (t *cascadeTarget) names(ctx context.Context) gain.Names { return namesIn(ctx, t.Store) }

// visibleIn reports which stored types the caller may read. A key has all of a store or nothing.
func visibleIn(ctx context.Context, in *openfga.State) func(typeName string) bool {
	if in != nil {
		return func(string) bool { return true }
	}
	return scope.Of(ctx).Type
}

func namesIn(ctx context.Context, in *openfga.State) gain.Names {
	if in != nil {
		return in.PlainType
	}
	return visibleTypes(ctx)
}

func visibleTypes(ctx context.Context) gain.Names {
	key := scope.Of(ctx)
	return func(name string) string {
		if !key.Type(name) {
			return ""
		}
		return name
	}
}

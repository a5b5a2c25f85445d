package largechange

import (
	"cmp"
	"context"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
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
func (s *Runner) stateOf(snap *replica.Snapshot, rules *gain.Rules, in store.Namespace) gain.State {
	var main store.Namespace
	e := engine.Engine{Now: s.Now(), Limits: s.Limits.Engine, Pause: backend.Pause, OpenFGA: in != main}
	return gain.State{Rules: rules, Snap: snap, Namespace: in, Engine: e, Scratch: s.NewSpool(store.Delete).Scratch, Work: s.Work}
}

// ReviewFilters returns the verdict on a delete by filters. in is nil for the main schema.
func (s *Runner) ReviewFilters(ctx context.Context, snap *replica.Snapshot, in *openfga.State, filters []store.Filter) (*gain.Verdict, error) {
	if len(filters) == 0 {
		return nil, nil
	}
	if in != nil {
		models, err := in.Models(ctx)
		if err != nil {
			return nil, err
		}
		return s.ReviewTuples(ctx, snap, models, filters)
	}
	rules, err := s.rulesAt(snap)
	if err != nil {
		return nil, err
	}
	return s.reviewUnder(ctx, snap, rules, filters, false)
}

// ReviewTuples is ReviewFilters under all models of a store.
func (s *Runner) ReviewTuples(ctx context.Context, snap *replica.Snapshot, models []*schema.Schema, filters []store.Filter) (*gain.Verdict, error) {
	return s.reviewUnder(ctx, snap, gain.NewRules(models...), filters, false)
}

func (s *Runner) reviewUnder(ctx context.Context, snap *replica.Snapshot, rules *gain.Rules, filters []store.Filter, urgent bool) (*gain.Verdict, error) {
	if backend.AllowsGain(ctx) || !rules.MayLift(filters) {
		return nil, nil
	}
	d := s.stateOf(snap, rules, filters[0].Namespace).ByFilters(ctx, filters)
	d.Urgent = urgent
	return d.Review(ctx)
}

// review sets the verdict, or refuses the delete.
func (d *deleter) review(ctx context.Context, tx store.Transaction, key string) (err error) {
	d.callKey = key
	if d.isRepeated(ctx, key) {
		d.verdict, d.listedAt, err = d.reviewAgain(ctx, tx, key)
	} else {
		d.verdict, err = d.reviewNewest(ctx, tx)
	}
	return err
}

// reviewAgain is for a repeated call, which has the first call's result only if it proposes the same
// transaction. If that has kept or lifted bans, it returns them, and the revision that the first call has seen.
func (s *Runner) reviewAgain(ctx context.Context, tx store.Transaction, key string) (*gain.Verdict, store.Revision, error) {
	first, committed := s.Replica.ResultOf(backend.CallerName(ctx), key)
	if !committed {
		return nil, 0, nil
	}
	snap, err := s.Replica.AnyClock().SnapshotAt(first.Revision - 1)
	if err != nil { // the revision is too old; the key still keeps the call from writing
		return nil, 0, nil
	}
	defer snap.Close()
	verdict, err := s.ReviewFilters(ctx, snap, nil, filtersOf(&tx))
	if !verdict.IsPersonal() {
		return nil, 0, err
	}
	return verdict, snap.Revision(), err
}

func (s *Runner) isRepeated(ctx context.Context, key string) bool {
	return key != "" && s.Replica.HasResult(backend.CallerName(ctx), key)
}

func (d *deleter) reviewNewest(ctx context.Context, tx store.Transaction) (*gain.Verdict, error) {
	if backend.AllowsGain(ctx) || !d.mayLift(d.filters) {
		return nil, nil
	}
	snap, err := d.SnapshotForWrite(ctx, 0)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	rules, err := d.rulesAt(snap)
	if err != nil {
		return nil, err
	}
	verdict, err := d.reviewUnder(ctx, snap, rules, d.filters, d.urgent)
	if err == nil && verdict.Postponed() {
		if err := d.revokeFirst(ctx, tx, verdict); err != nil {
			return nil, err
		}
		verdict, err = verdict.Complete(ctx, snap)
	}
	if err != nil {
		return nil, err
	}
	return verdict, d.refusal(ctx, snap, tx, verdict)
}

// revokeFirst deletes what does not wait for a postponed comparison. The call's idempotency key is left
// for the rest, so that a repeated call continues.
func (d *deleter) revokeFirst(ctx context.Context, tx store.Transaction, verdict *gain.Verdict) error {
	first := d.newDeleter(tx, d.progress)
	first.verdict = verdict
	first.atomic = d.atomic
	err := first.writeListed(ctx, tx, "")
	d.done = first.done
	return err
}

// mayLift asks this node's schema, so that a delete without restrictions waits for no other member.
func (s *Runner) mayLift(filters []store.Filter) bool {
	snap, err := s.Replica.AnyClock().SnapshotAt(s.Replica.Head())
	if err != nil {
		return true
	}
	defer snap.Close()
	rules, err := s.rulesAt(snap)
	return err != nil || rules.MayLift(filters)
}

// refusal prefers the errors that the delete would have anyway. A key that may not write thus learns nothing.
func (s *Runner) refusal(ctx context.Context, snap *replica.Snapshot, tx store.Transaction, verdict *gain.Verdict) error {
	if !verdict.Refuses() {
		return nil
	}
	if err := s.CheckWrite(ctx, &tx); err != nil {
		return err
	}
	_, err := s.validateDelete(ctx, snap, tx)
	return cmp.Or(err, verdict.Refusal(visibleTypes(ctx)))
}

// ReviewTransaction extends a transaction that only deletes by filters, so that it writes its kept bans
// again. One with updates is a replacement, which says what is to be, including the bans.
func (s *Runner) ReviewTransaction(ctx context.Context, tx *store.Transaction, key string) (*gain.Verdict, error) {
	if len(tx.Deletes) == 0 || len(tx.Updates) > 0 {
		return nil, nil
	}
	d := s.newDeleter(*tx, nil)
	if err := d.review(ctx, *tx, cmp.Or(key, apiconv.Header(ctx, headers.IdempotencyKey))); err != nil {
		return nil, err
	}
	verdict := d.verdict
	if verdict.Incomplete(visibleTypes(ctx)) != nil {
		return nil, gain.ErrIndivisible
	}
	for _, r := range verdict.Bans() {
		tx.Updates = append(tx.Updates, store.Update{Op: store.Touch, Relationship: r})
	}
	return verdict, nil
}

// compareForPlan sets DeletesMayGrant for a key with a scope, whose own comparison misses other types.
func (s *Runner) compareForPlan(ctx context.Context, snap *replica.Snapshot, tx store.Transaction, p *Plan) (compared bool, _ error) {
	rules, err := s.rulesAt(snap)
	if err != nil {
		return false, err
	}
	filters := filtersOf(&tx)
	if !backend.AllowsGain(ctx) && rules.MayLift(filters) { // the review has decided it
		p.DeletesMayGrant = p.Verdict.MayLift()
		return true, nil
	}
	if scope.Of(ctx).AllTypes() {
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
	verdict, err := s.stateOf(snap, rules, main).ByFilters(ctx, filters).Review(ctx)
	p.DeletesMayGrant = verdict != nil
	return true, err
}

// reviewCascade exempts from a cascade what its verdict keeps.
func (s *Runner) reviewCascade(ctx context.Context, snap *replica.Snapshot, p *CascadePlan) error {
	if backend.AllowsGain(ctx) {
		return nil
	}
	var rules *gain.Rules
	if p.Store == nil {
		rules = s.rulesOf(p.Schemas[0])
	} else {
		rules = gain.NewRules(p.Schemas...)
	}
	d := gain.Delete{State: s.stateOf(snap, rules, p.Store.Filter().Namespace), All: p.Relationships, Has: p.Deletes, Subject: p.Root, Urgent: p.urgent}
	d.Erases = func(o engine.Object) bool { return p.Member == nil && p.Has(o) && !(o == p.Root && p.KeptInPortal) }
	if p.Member != nil {
		d.Subject = p.Member.Object
	}
	verdict, err := d.Review(ctx)
	p.Plan.Verdict = verdict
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

// Refusal returns the error of a cascade that would give access.
func (p *CascadePlan) Refusal(ctx context.Context) error { return p.Plan.Verdict.Refusal(p.names(ctx)) }

// visible reports which stored types the caller may read. A key has all of a store or nothing.
func (t *cascadeTarget) visible(ctx context.Context) func(typeName string) bool {
	if t.Store != nil {
		return func(string) bool { return true }
	}
	return scope.Of(ctx).Type
}

func (t *cascadeTarget) names(ctx context.Context) gain.Names {
	if t.Store != nil {
		return t.Store.PlainType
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

package store

import (
	"cmp"
	"context"
	"maps"
	"slices"
)

// Verdict is the result of a transaction that was validated but not written.
type Verdict struct {
	Outcome // without a revision
	changes []*change
}

// Changes returns the changes of relationships or tuples, in the order of their keys.
func (v *Verdict) Changes() []Change {
	changes := make([]Change, len(v.changes))
	for i, c := range v.changes {
		changes[i] = c.Change
	}
	return changes
}

// Validate returns what Apply would return if the snapshot were the head. It writes nothing and
// does not block writes. Chains and counters are not validated: only the head has their state.
func (sn *Snapshot) Validate(ctx context.Context, tx Transaction) (*Verdict, error) {
	v, err := sn.newValidator(ctx, &tx)
	if err != nil {
		return nil, err
	}
	if err = v.validate(ctx); err == nil {
		err = v.sweptTargets(ctx, sn)
	}
	if err := cmp.Or(v.conflicts.err(), err); err != nil {
		return nil, err
	}
	return &Verdict{v.outcome, v.changes}, nil
}

func (sn *Snapshot) newValidator(ctx context.Context, tx *Transaction) (*validator, error) {
	now, err := sn.Time()
	if tx.ResetTime || tx.Time.After(now) {
		now = fromMillis(tx.Time.UnixMilli())
	}
	tx.ValidatedAt = 0
	v := &validator{
		store: sn.db.store, db: sn.db, tx: tx, view: sn.view, now: now, byKey: map[string]*change{},
		record: ChangeRecord{Previous: sn.rev, Expiry: len(tx.Expired) > 0}, outcome: Outcome{Time: now},
	}
	if len(tx.Moves) > 0 {
		v.conflicts = &conflicts{}
	}
	if err == nil && (tx.Schema != nil || len(tx.Moves) > 0) {
		v.counts, err = sn.Counts(ctx)
		maps.DeleteFunc(v.counts, func(_ Kind, n int64) bool { return n == 0 })
	}
	return v, cmp.Or(err, ctx.Err())
}

// Precheck validates the cheap parts of a transaction on the newest state: preconditions, guards,
// types and documents. It returns the error that Apply would return, or nil if only Apply can decide.
func (s *Store) Precheck(tx *Transaction) error {
	if tx.Schema != nil || len(tx.Expired) > 0 {
		return nil
	}
	if len(tx.Tuples) > 0 && tx.pipelined() { // its writer has just read the documents that it depends on
		return nil
	}
	sn, err := s.Snapshot(0)
	if err != nil {
		return err
	}
	defer sn.Close()
	current, _ := sn.Schema() // the validator reports the error
	invalid := func(u Update) bool {
		_, err := checkUpdate(current, current, &u, tx.updateRules())
		return err != nil
	}
	cheap := *tx
	cheap.Deletes = nil
	cheap.Moves = nil
	cheap.Tuples = nil
	if len(tx.Deletes)+len(tx.Moves) > 0 || (len(tx.Updates) > 0 && current != nil && !slices.ContainsFunc(tx.Updates, invalid)) {
		// an omitted step could fail before these
		cheap.Updates = nil
		cheap.Documents = nil
	}
	if cheap.plain() && len(cheap.Updates) == 0 && cheap.SchemaSeen == nil {
		return nil
	}
	ctx := context.Background()
	v, err := sn.newValidator(ctx, new(cheap))
	if err != nil {
		return err
	}
	fails := func(g Guard) bool { // with the graph, which the validator must not use
		e := v.guardEngine(&g, sn)
		answer, err := e.Check(ctx, g.Resource, g.Permission, g.Subject)
		return err != nil || answer.State != g.wanted()
	}
	v.previous = current
	if current != nil && len(tx.Guards) <= MaxGuards && !slices.ContainsFunc(tx.Guards, fails) {
		v.tx.Guards = nil
	}
	return v.validate(ctx)
}

package store

import (
	"context"
)

// Precheck finds out cheaply whether Apply will refuse a transaction, by checking
// its preconditions, guards, types and documents on the newest state. It returns
// the error that Apply would return, or nil if only Apply can decide.
//
// It may be called at any time and does not wait for writes.
func (s *Store) Precheck(tx *Transaction) error {
	if tx.Schema != nil || len(tx.Expired) > 0 {
		return nil
	}
	sn, err := s.Snapshot(0)
	if err != nil {
		return err
	}
	defer sn.Close()
	j := &judge{
		store: s, db: sn.db, tx: tx, view: sn.view, now: tx.Time, byKey: map[string]*change{},
		record: Record{Previous: sn.rev},
	}
	if len(tx.Preconditions)+len(tx.Guards) > 0 {
		s.mu.Lock()
		j.now = fromMillis(s.timeOf(tx))
		s.mu.Unlock()
	}
	for _, step := range []func() error{j.readSchema, j.preconditions, j.documentPreconditions, func() error { return j.precheckGuards(sn) }, j.checkMoves, j.precheckUpdates} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// precheckGuards checks the guards with the graph first. Only if one fails are they
// checked as in Apply, which counts reads and does not use the graph.
func (j *judge) precheckGuards(sn *Snapshot) error {
	if len(j.tx.Guards) > MaxGuards || j.previous == nil {
		return j.guards()
	}
	for i := range j.tx.Guards {
		g := &j.tx.Guards[i]
		e := j.guardEngine(g, sn)
		answer, err := e.Check(context.Background(), g.Resource, g.Permission, g.Subject)
		if err != nil || answer.State != g.wanted() {
			return j.guards()
		}
	}
	return nil
}

// precheckUpdates validates all updates. If one is not valid, it judges them like
// Apply, to return the same error.
func (j *judge) precheckUpdates() error {
	if len(j.tx.Deletes)+len(j.tx.Moves) > 0 {
		return nil // updates are judged on the state after these
	}
	for i := range j.tx.Updates {
		if j.schema != nil {
			if _, err := checkUpdate(j.schema, j.schema, &j.tx.Updates[i], j.tx.updateRules()); err == nil {
				continue
			}
		}
		return j.updates()
	}
	return j.precheckDocuments()
}

// precheckDocuments judges documents only if there are no relationship updates,
// because Apply checks the constraints of those first.
func (j *judge) precheckDocuments() error {
	if len(j.tx.Updates) > 0 {
		return nil
	}
	return j.documents()
}

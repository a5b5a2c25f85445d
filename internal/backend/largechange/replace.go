package largechange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// Replacement makes the matches of filters equal to a stream of relationships.
//
// A difference is right only for the state that it was computed from. If it deletes a ban while
// another client adds the banned user's grant, the result allows what neither of them wanted. The
// store therefore refuses each transaction if anyone else has changed a match.
type Replacement struct {
	Target   Target
	Filters  []store.Filter
	PartSize int
	Key      string // an idempotency key that identifies the whole request; only in a store

	DryRun       bool
	AllowEmpty   bool
	AllowDeletes bool
	ListDeletes  bool   // of a difference that is written, if they may grant access
	Digest       string // unless empty, the only difference that may be written

	Receive  func() ([]store.Update, error) // touches; returns io.EOF only after a complete input
	Progress func(Replaced) error           // may be nil; a written plan then lacks DeletesMayGrant
	List     func([]store.Update) error     // receives the parts of a difference that is not written
}

// Replaced is the state of a replacement.
type Replaced struct {
	// Of the latest comparison.
	Compared          uint64
	Plan              *Plan // nil before the first; it may have been closed
	PlannedAt         store.Revision
	NeedsConfirmation bool
	Verdict           *gain.Verdict // in a store, of a replacement without tuples

	Written      bulk.Counts
	Transactions int
	Revision     store.Revision // of the latest transaction
	Repeated     bool           // another call with its Key has committed instead
}

// comparedPerReport is the number of stored matches between two reports of progress.
const comparedPerReport = 50_000

type replacer struct {
	sequence
	Replacement
	wanted *bulk.Set
	state  Replaced
	now    time.Time      // of the comparison
	seen   store.Revision // up to here, only this call has changed matches since the comparison

	received int

	// These are only for a store.
	attempts    int
	hold        *hold
	committedAt store.Revision // by this call itself
}

// Replace writes nothing until it has received the whole input and admitted the whole difference.
func (s *Runner) Replace(ctx context.Context, in Replacement) (Replaced, error) {
	w := &replacer{
		sequence:    sequence{Runner: s, target: in.Target, done: backend.Written{What: "changed", Next: "repeat the replacement to finish it"}},
		Replacement: in,
		wanted:      bulk.NewSet(s.NewSpool(store.Delete).Scratch), // it may only revoke, so it may use the disk's reserve
	}
	defer w.wanted.Close()
	if w.hasKeys(ctx) && !w.DryRun && w.Key == "" {
		return w.state, apiconv.Invalid("a replacement takes no idempotency key, because each call compares again; omit it, and use expected_digest to limit what a retry writes")
	}
	if err := w.admitFilters(ctx); err != nil {
		return w.state, err
	}
	if err := w.report(); err != nil {
		return w.state, err
	}
	if err := w.receive(ctx); err != nil {
		return w.state, err
	}
	job := Job{
		Produce: w.produce, Digest: w.Digest, Review: w.review,
		Contended: "other clients keep changing relationships that match the filters; stop them or narrow the filters, and repeat the replacement",
	}
	if w.inStore() { // each failure means that another write has succeeded
		job.Attempts = backend.MaxAttempts
	}
	err := w.Run(ctx, job)
	if first := s.EarlierResult(ctx, w.Key); first != nil && first.Revision != w.committedAt {
		w.state.Repeated = true // its writes may also be why this call has failed
	}
	if err != nil || w.DryRun || w.state.NeedsConfirmation {
		return w.state, err
	}
	w.done.What = "deleted"
	w.done.Next = ""
	if err := w.state.Verdict.Incomplete(namesIn(ctx, w.Target.Store())); err != nil {
		return w.state, w.done.Stopped(err)
	}
	return w.state, nil
}

func (w *replacer) inStore() bool { return w.Target.Store() != nil }

func (w *replacer) report() error {
	if w.Progress == nil {
		return nil
	}
	return w.Progress(w.state)
}

// admitFilters requires that the caller may delete all that the filters can match. A key has all of a
// store or nothing.
func (w *replacer) admitFilters(ctx context.Context) error {
	if w.inStore() {
		return nil
	}
	for _, f := range w.Filters {
		if err := w.CheckWrite(ctx, &store.Transaction{Deletes: []store.FilterDelete{{Filter: f}}, Bulk: true}); err != nil {
			return err
		}
	}
	return nil
}

func (w *replacer) receive(ctx context.Context) error {
	validate := func(engine.Relationship) error { return nil } // a store has validated its input
	if !w.inStore() {
		state, err := w.NewestSuspension(ctx)
		if err != nil {
			return err
		}
		validate = func(r engine.Relationship) error { return engine.Validate(state.Original, r) }
	}
	for {
		updates, err := w.Receive()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}
		for i := range updates {
			r := &updates[i].Relationship
			if !matchesAny(w.Filters, r) {
				return apiconv.Invalid("relationship %d, %s, matches no filter: remove it, or add a filter for it", w.received+i, w.Target.Store().Plain(r.Key()))
			}
			if err := validate(*r); err != nil {
				return fmt.Errorf("relationship %d: %w", w.received+i, err)
			}
			if err := w.wanted.Add(r); err != nil {
				return err
			}
		}
		// A spooled context no longer shows that one of its numbers was rounded.
		if err := w.Target.admit(ctx, &store.Transaction{Updates: updates, Bulk: true}); err != nil {
			return err
		}
		w.received += len(updates)
	}
	if w.received == 0 && !w.AllowEmpty {
		return apiconv.Invalid("the input is empty, which would delete every match; set allow_empty if that is intended")
	}
	return nil
}

func (w *replacer) produce(ctx context.Context) (*Plan, error) {
	snap, err := w.SnapshotForWrite(ctx, 0)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	d, err := w.admittedDifference(ctx, snap)
	if err != nil {
		return nil, err
	}
	// The operation is named after the input, because a repeated call has a smaller difference.
	op := backend.Operation{Name: "replacement", Input: fmt.Sprintf("%08x-%08x", d.Checksum, filtersChecksum(w.Filters))}
	if w.inStore() {
		w.labels = w.storeLabels(ctx, op)
	} else if w.state.Plan == nil {
		w.labels = backend.NewLabeler(op)
	}
	p := &Plan{Summary: d.Summary, Verdict: w.state.Verdict, Atomic: w.inStore()}
	p.Change = Change{Operation: op, Target: w.Target, Updates: &d.Updates, PartSize: w.PartSize, Write: w.write}
	if d.Updates.Len() == 0 { // an undo must know that the matches are as they should be
		p.Finish = func(ctx context.Context) error {
			_, err := w.proposeIfUnchanged(ctx, nil, true)
			return w.TolerateFullDisk(op.Name, err)
		}
	}
	if w.DryRun || w.Progress != nil {
		p.DeletesMayGrant, err = w.deletesMayGrant(ctx, w.Target, snap, spooledDeletes(d.DeletedKinds, &d.Updates))
	}
	if t, inStore := w.Target.(*StoreTarget); inStore && err == nil {
		p.Usersets, err = t.RemainingUsersets(ctx, snap, w.Filters)
	}
	if err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

func (w *replacer) review(p *Plan) (write bool, _ error) {
	w.state.Plan = p
	w.state.PlannedAt = w.seen
	w.state.NeedsConfirmation = !w.DryRun && p.Summary.Deleted > 0 && !w.AllowDeletes && w.Digest == ""
	if w.DryRun || w.state.NeedsConfirmation {
		return false, p.Updates.EachPart(func(part []store.Update, _ bool) error { return w.List(part) })
	}
	if w.ListDeletes && p.DeletesMayGrant {
		err := p.Updates.EachPart(func(part []store.Update, _ bool) error {
			return w.List(slices.DeleteFunc(part, func(u store.Update) bool { return u.Op != store.Delete }))
		})
		if err != nil {
			return false, err
		}
	}
	return true, w.report()
}

// filtersChecksum does not depend on the order of the filters.
func filtersChecksum(filters []store.Filter) (sum uint32) {
	for _, f := range filters {
		sum += crc32.ChecksumIEEE([]byte(f.String()))
	}
	return sum
}

// admittedDifference also checks constraints, so that a violation does not stop the change halfway.
func (w *replacer) admittedDifference(ctx context.Context, snap *replica.Snapshot) (*bulk.Difference, error) {
	w.seen = snap.Revision()
	w.now = w.Now()
	var err error
	if w.inStore() {
		err = w.reviewEmpty(ctx, snap)
	} else { // after a rename or a move, a filter would miss relationships
		err = cmp.Or(w.admitFilters(ctx), w.checkAliases(ctx, snap))
	}
	if err != nil {
		return nil, err
	}
	d, err := w.compare(ctx, snap)
	if err != nil {
		return nil, err
	}
	err = d.Updates.EachPart(func(part []store.Update, whole bool) error {
		tx := w.transaction(part, true)
		if whole && !w.inStore() {
			return w.PreviewAtomic(ctx, snap, &tx)
		}
		return w.Target.admit(ctx, &tx)
	})
	if err == nil && w.inStore() {
		err = w.checkAtomic(d)
	}
	if err != nil {
		d.Updates.Close()
		return nil, err
	}
	return d, nil
}

// checkAliases refuses filters that leave relationships under the other name of a move.
func (w *replacer) checkAliases(ctx context.Context, snap *replica.Snapshot) error {
	recorded, err := snap.RecordedMoves()
	if err != nil {
		return err
	}
	for _, m := range recorded {
		for _, f := range w.Filters {
			for _, alias := range (store.Moves{m}).FilterAliases(f) {
				for r, err := range snap.Relationships(ctx, alias, nil) {
					if err != nil {
						return err
					}
					if r.Trait.Alive(w.now) && !matchesAny(w.Filters, &r) {
						return &store.AliasError{Move: m, Named: "the filter " + f.String(), Alias: r.Key().String()}
					}
				}
			}
		}
	}
	return nil
}

// compare sorts the stored matches too, because filters may overlap and use different indexes.
func (w *replacer) compare(ctx context.Context, snap *replica.Snapshot) (*bulk.Difference, error) {
	defer backend.Rest(ctx)
	isLong := w.Progress != nil // a unary call is usually small
	if err := w.Resume(ctx, isLong); err != nil {
		return nil, err
	}
	stored := bulk.NewSet(w.NewSpool(store.Delete).Scratch)
	defer stored.Close()
	w.state.Compared = 0
	for _, f := range w.Filters {
		for r, err := range snap.Relationships(ctx, f, nil) {
			if err := cmp.Or(err, backend.Pause(ctx)); err != nil {
				return nil, err
			}
			if w.state.Verdict.Keeps(&r) {
				continue
			}
			w.state.Compared++
			err = stored.Add(&r)
			if err == nil && w.state.Compared%comparedPerReport == 0 {
				err = w.report()
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return bulk.Compare(ctx, stored, w.wanted, w.now, backend.Pause)
}

// transaction turns creates into touches, because the leader's clock may not yet agree that a
// stored version has expired.
func (w *replacer) transaction(part []store.Update, last bool) store.Transaction {
	tx := store.Transaction{Updates: slices.Clone(part), Bulk: true, UnnamedSince: w.seen, UnchangedMatches: w.Filters}
	tx.Label = w.labels.Next(last)
	for _, f := range w.Filters { // the input decides every match, not only those that differ
		tx.PartOf = append(tx.PartOf, store.Deletion{Filter: f, More: !last})
	}
	for i := range tx.Updates {
		if u := &tx.Updates[i]; u.Op == store.Delete {
			u.Relationship.Trait = nil
		} else {
			u.Op = store.Touch
		}
	}
	return tx
}

func (w *replacer) write(ctx context.Context, part []store.Update, last bool) error {
	if w.proposed > 0 && len(part) <= DefaultPartSize { // a larger part may itself be what fills the memory
		if err := w.awaitMemory(ctx); err != nil {
			return err
		}
	}
	result, err := w.proposeIfUnchanged(ctx, part, last)
	if err != nil {
		return err
	}
	w.seen = result.Revision
	w.state.Revision = result.Revision
	w.state.Transactions++
	for i := range part {
		if part[i].Relationship.Trait.Alive(w.now) {
			w.state.Written.Count(part[i].Op)
		}
	}
	return cmp.Or(w.committed(ctx, result, len(part)), w.report())
}

// proposeIfUnchanged repeats a refusal that had another cause than a changed match, such as a
// write without effect.
func (w *replacer) proposeIfUnchanged(ctx context.Context, part []store.Update, last bool) (replica.Result, error) {
	if w.inStore() {
		return w.commitAtomic(ctx, part)
	}
	for range backend.MaxAttempts {
		if err := w.catchUp(ctx); err != nil {
			return replica.Result{}, err
		}
		result, err := w.propose(ctx, w.transaction(part, last))
		if _, overtaken := errors.AsType[*store.OvertakenError](err); !overtaken {
			return result, err
		}
	}
	return replica.Result{}, ErrOutdated
}

// catchUp advances seen, so that the store has few revisions to examine while other writes wait.
func (w *replacer) catchUp(ctx context.Context) error {
	snap, err := w.SnapshotForWrite(ctx, 0)
	if err != nil {
		return err
	}
	defer snap.Close()
	selector := store.Select(w.Filters...)
	for record, err := range snap.Records(ctx, w.seen, backend.Pause) {
		if _, expired := errors.AsType[*store.ExpiredRevisionError](err); expired {
			return ErrOutdated
		} else if err != nil {
			return err
		}
		if record.Expiry { // it removes only what has no effect
			continue
		}
		for range record.Changes(selector) {
			return ErrOutdated
		}
		if err := record.Err(); err != nil {
			return err
		}
	}
	w.seen = snap.Revision()
	return nil
}

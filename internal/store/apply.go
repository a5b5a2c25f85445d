package store

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/cpushare"
	"github.com/pemba-authz/pemba/internal/lib/spool"
)

// Apply writes a transaction at a revision, which must be greater than the head.
// The transaction is validated on the state before it, and written completely or not
// at all. After a refusal, another transaction may use the revision.
//
// A refusal is one of the errors of this package or of the engine (see IsRefusal).
// Any other error comes from the storage: it is unknown what was written, and the
// store accepts no transactions until it is opened again.
//
// The store keeps slices of the transaction, which the caller must not change
// before Apply returns.
func (s *Store) Apply(rev Revision, tx *Transaction) (*Outcome, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v, err := s.validate(rev, tx)
	if err != nil {
		return nil, err
	}
	if err := s.commit(v); err != nil {
		return nil, err
	}
	if s.config.Sync {
		if err := s.synced(s.db().backend.barrier()); err != nil {
			s.failed = err
			return nil, fmt.Errorf("syncing revision %d: %w", rev, err)
		}
	}
	return &v.outcome, nil
}

// ApplyPipelined is Apply for a series of transactions: the next one is validated while this one
// is being written, and small ones are written together (apply_group.go). Readers see
// them when Flush returns, and only if it succeeds are the results of ApplyPipelined valid.
func (s *Store) ApplyPipelined(rev Revision, tx *Transaction) (*Outcome, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v, err := s.validate(rev, tx)
	if err != nil {
		return nil, err
	}
	switch {
	case s.joinsGroup(v):
		s.addPendingWrite(v, nil)
	case s.hasGroup():
		if err := s.finishWriting(); err != nil {
			return nil, err
		}
		s.startWriting(v)
	default:
		s.startWriting(v)
	}
	if !tx.pipelined() || len(v.entries) >= s.config.Thresholds.LoaderEntries || len(s.pendingWrites) >= maxPendingWrites {
		err = s.finishWriting()
	}
	return &v.outcome, err
}

// maxPendingWrites is how many transactions may be pending while the next one is
// validated, which has to look through the changes of each.
const maxPendingWrites = 64

// Flush waits until all transactions of ApplyPipelined are written, and shows them to readers.
func (s *Store) Flush() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.finishWriting()
}

// checkApplicable returns an error if no transaction can be applied now. The caller
// holds mu.
func (s *Store) checkApplicable(rev Revision, tx *Transaction) error {
	switch {
	case s.stopped:
		return ErrClosed
	case rev <= s.state.head || rev == math.MaxUint64:
		return &RevisionOrderError{Revision: rev, Head: s.state.head}
	case tx.Floor > rev:
		return &FutureRevisionError{Revision: tx.Floor, Head: rev}
	}
	return s.db().backend.fault()
}

// CheckSpace returns a *DiskFullError if the disk is too full for a transaction.
// Apply does not check this, because the free space of a disk must not decide what a log contains.
func (s *Store) CheckSpace(tx *Transaction) error {
	if tx.OnlyDeletes() {
		return s.checkSpace(s.RequiredSpaceForDeletes())
	}
	if s.hasAmpleSpace() {
		return nil
	}
	return s.checkSpace(s.RequiredSpace())
}

// plain reports whether a transaction only writes relationships.
func (tx *Transaction) plain() bool {
	return tx.pipelined() && len(tx.Tuples)+len(tx.DocumentPreconditions) == 0
}

// OnlyCreates reports whether a transaction creates relationships, unconditionally, and does nothing else.
func (tx *Transaction) OnlyCreates() bool {
	return tx.plain() && tx.SchemaSeen == nil && len(tx.Updates) > 0 && !slices.ContainsFunc(tx.Updates, func(u Update) bool { return u.Op != Create })
}

// OnlyDeletes reports whether a transaction frees space, at least after compaction.
func (tx *Transaction) OnlyDeletes() bool {
	grows := func(u Update) bool { return u.Op != Delete }
	writes := func(u DocumentUpdate) bool { return u.Value != nil }
	return tx.Schema == nil && len(tx.Records)+len(tx.Moves) == 0 && !slices.ContainsFunc(tx.Updates, grows) && !slices.ContainsFunc(tx.Documents, writes) &&
		!slices.ContainsFunc(tx.Tuples, func(u TupleUpdate) bool { return u.Op != Delete })
}

// validate computes what a transaction changes, or why it is refused, and writes
// nothing. The caller holds mu.
func (s *Store) validate(rev Revision, tx *Transaction) (*validator, error) {
	if err := s.checkApplicable(rev, tx); err != nil {
		return nil, err
	}
	if err := s.awaitPending(tx); err != nil {
		return nil, err
	}
	v := s.newValidator(rev, tx)
	v.filter = s.filterFor(v)
	err := v.validate(context.Background())
	if err == nil {
		err = runSteps(context.Background(), v.cacheMoves, v.chains, v.counters, v.recordRequests, v.finish)
	}
	return v, err
}

// validate runs the steps that need only a snapshot.
//
// Their order is part of the meaning of the log. It decides what a transaction changes, and which
// of several refusals it gets, so changing it requires a cluster version.
//
//  1. readSchema is first. Guards use the schema before the transaction, and updates the one after it.
//  2. unnamed, preconditions, documentPreconditions and guards read only the prior state. They precede
//     the changes, so that a caller whose condition fails gets that refusal, and not one about the data.
//  3. filterAliases loads the recorded moves, which updateAliases and recordMoves need.
//  4. filterDeletes, moves, expired and updates collect the changes, each on top of the earlier ones.
//     So a deleted relationship is not moved, and an update can write what a filter has deleted, as a
//     replacement does. updates also sorts them by key.
//  5. updateAliases searches that sorted list, and tuples requires it to be empty.
//  6. settle drops the changes without effect. No later step may change a relationship.
//  7. schemaChange and constraints check the resulting state. So one transaction can delete a
//     relation with its relationships, or replace an only owner.
//  8. documents and recordMoves write documents. They depend on no change of a relationship.
//
// Store.validate continues with the steps that need the store's lock, or matter only for a write.
// counters and recordRequests need the settled changes. finish is last, because it encodes the
// change record with the final state hash.
func (v *validator) validate(ctx context.Context) error {
	return runSteps(ctx,
		v.readSchema, v.unnamed, v.preconditions, v.documentPreconditions, v.guards, v.filterAliases, v.filterDeletes, v.moves, v.expired, v.updates,
		v.updateAliases, v.tuples, v.settle, v.schemaChange, v.constraints, v.documents, v.recordMoves,
	)
}

func runSteps(ctx context.Context, steps ...func() error) error {
	for _, step := range steps {
		if err := cmp.Or(step(), ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// commit writes a validated transaction and makes it the head. The caller holds mu.
func (s *Store) commit(v *validator) error {
	if err := s.finishWriting(); err != nil {
		return err
	}
	s.startWriting(v)
	return s.finishWriting()
}

// pendingWrite is a transaction that is being written. It is part of the state, but
// readers do not see it yet.
type pendingWrite struct {
	validator *validator
	ended     <-chan error // nil in a group
}

// startWriting starts to write a validated transaction. The caller holds mu, and calls
// finishWriting.
func (s *Store) startWriting(v *validator) {
	s.addPendingWrite(v, s.db().backend.startParts(v.record.Revision, v.entries))
}

// addPendingWrite makes a validated transaction part of the state. The caller holds mu.
func (s *Store) addPendingWrite(v *validator, ended <-chan error) {
	v.in = nil // otherwise each transaction of an import would keep the one before it in memory
	s.pendingWrites = append(s.pendingWrites, &pendingWrite{v, ended})
	s.deleteCursors.follow(v)
	v.filter.addAll(v.changes)
	s.state.countChanges(v.changes)
	s.state.updateCounters(v.registered)
	maps.Copy(s.state.chains, v.heads)
	s.state.head = v.record.Revision
	s.state.floor = v.record.Floor
	s.state.time = v.record.Time.UnixMilli()
	s.state.hash = v.record.Hash
}

// finishWriting waits for the pending transactions, and makes the newest one the
// head. The caller holds mu.
func (s *Store) finishWriting() error {
	if s.failed != nil {
		return fmt.Errorf("the store no longer accepts writes and must be reopened: %w", &StorageError{Op: "writing", Err: s.failed})
	}
	flushed := s.pendingWrites
	writes := flushed
	if s.hasGroup() {
		writes = []*pendingWrite{{validator: flushed[0].validator, ended: s.db().backend.startGroup(flushed)}}
	}
	s.pendingWrites = nil
	// No reader asks the graph for these revisions before head is set, so it is updated while
	// Badger writes. For a tiny write, waking a second thread costs more than that saves, and a
	// large one must not take the last core from checks.
	overlap := len(flushed) != 1 || len(flushed[0].validator.changes) > 8
	if n := len(flushed); n > 0 && len(flushed[n-1].validator.changes) >= sectionWorth {
		overlap = cpushare.Parallelism() > 1
	}
	if overlap {
		s.applyPendingToGraph(flushed)
	}
	for _, f := range writes {
		if err := s.db().backend.await(f.ended); err != nil {
			s.failed = err
			return fmt.Errorf("revision %d: %w", f.validator.record.Revision, &StorageError{Op: "writing", Err: err})
		}
	}
	for _, f := range flushed {
		v := f.validator
		if !overlap {
			v.applyToGraph(s.db().graph)
		}
		s.db().documents.note(&v.record)
		s.db().stores.note(&v.record)
		s.db().requests.add(v.record.Previous, v.record.Revision, v.terms())
		if slices.ContainsFunc(v.record.Documents, func(c DocumentChange) bool { return c.Key == MovesKey }) {
			s.db().moves.Store(nil)
		}
		if v.record.Schema {
			s.db().schemas.add(v.record.Revision, v.schema)
		}
	}
	if len(flushed) > 0 {
		s.db().head.Store(uint64(s.state.head))
	}
	for _, f := range flushed {
		if err := s.maintain(f.validator); err != nil {
			return err
		}
	}
	return nil
}

// maintain does the work that may be lost in a crash without harm: it raises the
// floor, and removes old records.
func (s *Store) maintain(v *validator) error {
	if v.tx.Floor > 0 {
		s.db().readers.raise(v.record.Floor, s.db().backend)
		s.db().requests.forget(v.record.Floor)
	}
	if err := s.prune(); err != nil {
		s.failed = err
		return fmt.Errorf("after revision %d: %w", v.record.Revision, &StorageError{Op: "writing", Err: err})
	}
	return nil
}

// finish makes the entries. The keys of each index are sorted, because Badger writes these much
// faster.
func (v *validator) finish() error {
	v.entries = slices.Grow(v.entries, 2*len(v.changes)+len(v.changes)/64+2) // the rest is for the chunks of the record
	for _, c := range v.changes {
		v.entries = append(v.entries, entry{key: c.key, value: c.after, remove: !c.has})
	}
	reverse := make([][]byte, len(v.changes))
	hashes := sections(len(v.changes), func(from, to int) (h Hash) {
		changes := v.changes[from:to]
		keysOf(reverse[from:to], func(i int) *engine.Relationship { return &changes[i].Relationship }, reverseKey)
		for _, c := range changes {
			if c.had {
				h.remove(c.key, c.before, 0)
			}
			if c.has {
				h.add(c.key, c.after, 0)
			}
		}
		return h
	})
	for _, h := range hashes {
		v.record.Hash.join(h)
	}
	for _, i := range spool.Ascending(reverse) {
		c := v.changes[i]
		v.entries = append(v.entries, entry{key: reverse[i], value: c.after, remove: !c.has})
	}
	if v.record.Schema {
		text := []byte(*v.tx.Schema)
		if v.previous != nil {
			v.record.Hash.remove([]byte{tableSchemas}, []byte(v.previous.Source()), 0)
		}
		v.record.Hash.add([]byte{tableSchemas}, text, 0)
		v.entries = appendChunks(v.entries, tableSchemas, v.record.Revision, text)
	}
	record, err := encodeRecord(&v.record, v.changes)
	if err != nil {
		return err
	}
	v.entries = appendChunks(v.entries, tableChanges, v.record.Revision, record)
	return nil
}

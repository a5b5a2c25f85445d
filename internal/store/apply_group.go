package store

import "github.com/dgraph-io/badger/v4"

// Consecutive small transactions of a log are written to Badger as one group when they land, which
// saves each a Badger transaction and a goroutine. Every key keeps its own revision.
//
// Invariants:
//   - Either all pending writes are grouped, or none is. So Badger receives the versions of a key in order,
//     or in one write. Only the marker of an overflow goes ahead, which no compaction drops.
//   - Readers see no revision of a group before all of it is written.
//   - A group is not atomic: a crash can leave any subset of its keys. Like the parts of a large
//     revision, they lie above the state at which the store is opened, until the log is applied
//     again. Salvage, which has no log, returns to a complete revision (salvage_incomplete.go).

// maxGroupedEntries bounds a grouped transaction. A larger one gains more from being written while
// the next is validated.
const maxGroupedEntries = 32

// hasGroup reports whether there are pending writes that Badger has yet to receive. The caller holds mu.
func (s *Store) hasGroup() bool { return len(s.pendingWrites) > 0 && s.pendingWrites[0].ended == nil }

// joinsGroup reports whether the write of a transaction is postponed until it lands. The caller holds mu.
func (s *Store) joinsGroup(v *validator) bool {
	small := v.tx.pipelined() && len(v.entries) <= maxGroupedEntries
	return small && (len(s.pendingWrites) == 0 || s.hasGroup())
}

// startGroup starts to write grouped pending writes, and sends the result of all.
func (b *backend) startGroup(pendingWrites []*pendingWrite) <-chan error {
	if len(pendingWrites) == 1 {
		v := pendingWrites[0].validator
		return b.startParts(v.record.Revision, v.entries)
	}
	prepared := make([][]entry, len(pendingWrites))
	count := 0
	for i, f := range pendingWrites {
		var err error
		prepared[i], err = b.prepare(f.validator.record.Revision, f.validator.entries)
		if err != nil {
			return failedWrite(err)
		}
		count += len(prepared[i])
	}
	if count > 0 { // a replay on a full disk must succeed if everything is stored
		if err := b.awaitSpace(); err != nil {
			return failedWrite(err)
		}
	}
	ended := make(chan error, 1)
	go func() { ended <- b.writeGroup(pendingWrites, prepared) }()
	return ended
}

func (b *backend) writeGroup(pendingWrites []*pendingWrite, prepared [][]entry) error {
	batch := b.db.NewManagedWriteBatch()
	for i, f := range pendingWrites {
		if err := addToBatch(batch, f.validator.record.Revision, prepared[i]); err != nil {
			batch.Cancel()
			return err
		}
	}
	return batch.Flush()
}

func addToBatch(batch *badger.WriteBatch, rev Revision, entries []entry) error {
	converted := make([]badger.Entry, len(entries))
	for i, e := range entries {
		var err error
		if e.remove {
			err = batch.DeleteAt(e.key, uint64(rev))
		} else {
			converted[i] = badger.Entry{Key: e.key, Value: e.value, UserMeta: e.mark}
			err = batch.SetEntryAt(&converted[i], uint64(rev))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

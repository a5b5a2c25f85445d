package store

import (
	"slices"
	"strings"
)

// A pipelined transaction is validated while earlier ones are pending, and is left pending itself.
// Members divide the log into different batches, and so does a replay. A result must therefore not
// depend on which transactions were flushed.
//
// Invariants:
//   - Only pipelined transactions are pending when a validation begins. They write relationships,
//     tuples and the pages of tuple logs. The schema and all other documents are current in the
//     validator's view, including ClaimsKey and MovesKey, which cannot be the keys of pages.
//   - Reads of relationships and tuples include the pending writes (validator.stored and validator.walkAfter), as
//     does the state in memory: the state hash, the time, the floor and the counts.
//   - The end of a tuple log includes that log's pending writes (validator.endOfLog). A transaction that would
//     read a page in any other way waits until that page is flushed.

// pipelined reports whether a transaction reads and writes only what these invariants cover.
// TestEveryTransactionFieldIsClassified lists the fields.
func (tx *Transaction) pipelined() bool {
	conditions := len(tx.Preconditions) + len(tx.Guards)
	otherWrites := len(tx.Deletes) + len(tx.Expired) + len(tx.Moves) + len(tx.Documents) + len(tx.Records) + len(tx.Forget) + len(tx.Counters)
	return tx.Schema == nil && tx.UnnamedSince == 0 && conditions+otherWrites == 0
}

// awaitPending waits for pending transactions, unless the next one can be validated
// with their changes. The caller holds mu.
func (s *Store) awaitPending(tx *Transaction) error {
	if tx.pipelined() && s.failed == nil && !slices.ContainsFunc(s.pendingWrites, tx.readsPageOf) {
		return nil
	}
	return s.finishWriting()
}

// readsPageOf reports whether a transaction would read a page that a pending write writes, apart from the end
// of its own log. A precondition may name the page, or the search for that end may find it: the pages
// of the log "a/b" are inside the log "a".
func (tx *Transaction) readsPageOf(f *pendingWrite) bool {
	rest, shared := strings.CutPrefix(f.validator.tx.TupleLog, tx.TupleLog)
	if shared && strings.HasPrefix(rest, "/") {
		return true
	}
	for _, page := range f.validator.record.Documents {
		if slices.ContainsFunc(tx.DocumentPreconditions, func(p DocumentPrecondition) bool { return p.Key == page.Key }) {
			return true
		}
	}
	return false
}

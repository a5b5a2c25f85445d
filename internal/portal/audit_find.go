package portal

import (
	"fmt"
	"sort"

	"github.com/pemba-authz/pemba/internal/store"
)

// The numbers and revisions of records increase, so that a binary search finds
// a record in a log of any size.

// recordOf returns the number of the first record that a revision wrote to the audit log
// of a company; 0: none.
func (v *view) recordOf(of string, revision store.Revision) (uint64, error) {
	e, err := v.firstRecord(of, func(e *auditEntry) bool { return e.Revision >= revision })
	if err != nil || e == nil || e.Revision != revision {
		return 0, err
	}
	return e.Number, nil
}

// firstRecord returns the first record of a company's audit log for which holds is true;
// nil: none. It must then be true for all later records, too.
func (v *view) firstRecord(of string, holds func(*auditEntry) bool) (*auditEntry, error) {
	chain := auditChain(of)
	state, ok, err := v.snap.Chain(chain)
	if err != nil || !ok {
		return nil, err
	}
	return v.firstRecordIn(chain, state.First, state.Next, holds)
}

// firstRecordIn is firstRecord for the numbers in [from, to).
func (v *view) firstRecordIn(chain string, from, to uint64, holds func(*auditEntry) bool) (first *auditEntry, err error) {
	sort.Search(int(to-from), func(i int) bool {
		if err != nil {
			return true
		}
		var e *auditEntry
		if e, err = v.auditEntry(chain, from+uint64(i)); err != nil || !holds(e) {
			return false
		}
		first = e
		return true
	})
	return first, err
}

// auditEntry reads a record that must exist.
func (v *view) auditEntry(chain string, number uint64) (*auditEntry, error) {
	key := auditKey(chain, number)
	doc, ok, err := v.snap.Document(key)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, fmt.Errorf("audit record %q is missing", key)
	}
	return readEntry(doc)
}

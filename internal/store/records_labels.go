package store

import (
	"hash/maphash"
	"slices"
)

// Label links the transactions of a change, so that an undo can treat them as one. A change
// consists of the transactions with one ID, up to the first without More. Repeating an interrupted
// call therefore continues its change. The zero value means none.
type Label struct {
	ID    uint64
	First bool // of its call
	More  bool // a later transaction continues the change

	// ChangeID, unless it is 0, is the client's mark on all calls of a change. It does not need an ID.
	ChangeID uint64
}

// The flags of a record with a label, whose IDs follow the hash. Records have them only from
// cluster version 10 on, and deltas of continuous backups omit the IDs.
const (
	labeled       = 16
	labelFirst    = 32
	labelMore     = 64
	labelChangeID = 128
)

var labelSeed = maphash.MakeSeed()

func labelTerm(id uint64) term { return term(maphash.Comparable(labelSeed, id)) &^ positionMask }

func (t *recordTerms) addLabel(l Label) {
	if l.ID != 0 {
		*t = append(*t, labelTerm(l.ID))
	}
	if l.ChangeID != 0 {
		*t = append(*t, labelTerm(l.ChangeID))
	}
}

// RevisionsLabeled returns, in ascending order, at least the revisions after known that have a label
// with one of ids as its ID or ChangeID. As for RequestsFor, the caller must read those in (after, known].
func (sn *Snapshot) RevisionsLabeled(after Revision, ids []uint64) (revisions []Revision, known Revision) {
	wanted := make([]term, len(ids))
	for i, id := range ids {
		wanted[i] = labelTerm(id)
	}
	slices.Sort(wanted)
	return sn.db.requests.find(after, sn.rev, wanted)
}

package timeline

import (
	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/raftlog"
)

// StartPosition is where the log of a node was when it started.
type StartPosition struct {
	Last            uint64
	Committed, Term uint64 // the last entry that was applied
	Applied         uint64 // the same index; 0 if that entry is not in the log
	Checksum        uint32 // of that entry
}

// Read sets the position of a node that has applied an index.
func (p *StartPosition) Read(logs raft.LogStore, stored raft.SnapshotStore, applied uint64) error {
	snapshots, err := stored.List()
	if err != nil {
		return err
	}
	if len(snapshots) > 0 {
		p.Committed = snapshots[0].Index
		p.Term = snapshots[0].Term
	}
	var e raft.Log
	inLog := applied > 0 && logs.GetLog(applied, &e) == nil
	if inLog && (applied > p.Committed || (applied == p.Committed && e.Term == p.Term)) {
		p.Committed = applied
		p.Term = e.Term
		p.Applied = applied
		p.Checksum = raftlog.Checksum(&e, nil)
	}
	last, err := logs.LastIndex()
	p.Last = max(last, applied)
	return err
}

// Contradicts reports whether a log with an entry of this index and term cannot have the
// committed one, because terms never decrease.
func (p *StartPosition) Contradicts(index, term uint64) bool {
	return (index <= p.Committed && term > p.Term) || (index >= p.Committed && term < p.Term)
}

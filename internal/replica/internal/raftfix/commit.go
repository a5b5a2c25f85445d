package raftfix

import "github.com/hashicorp/raft"

// BoundCommit lowers the leader's commit index to the last entry that this message
// proves the two logs share. Raft would only lower it to the end of this log, which may
// end with uncommitted entries of an earlier leader: they would be applied.
func BoundCommit(a *raft.AppendEntriesRequest) {
	a.LeaderCommitIndex = min(a.LeaderCommitIndex, a.PrevLogEntry+uint64(len(a.Entries)))
}

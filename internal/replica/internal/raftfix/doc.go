// Package raftfix works around defects and gaps of hashicorp/raft. Review it with every
// upgrade of that library.
//
//   - heartbeat.go keeps a heartbeat from changing the term while the main loop appends.
//   - commit.go keeps a follower from committing entries that the leader does not have.
//   - pipeline.go keeps replication going after a refusal.
//   - push.go sends commits and backlogs without waiting for raft's timer.
//   - early.go sends entries while the leader syncs them.
//   - future.go ends waits that raft would never answer.
//   - snapshot.go retries a snapshot that a change of the membership has overtaken.
//   - votes.go stores a term and a vote with one write.
//   - quiet.go lets a leader that makes no progress be replaced.
//   - logger.go converts and rate-limits raft's log lines.
//
// Package replica tests them with its transport and real members.
package raftfix

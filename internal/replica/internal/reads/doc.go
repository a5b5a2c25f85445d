// Package reads has what a member needs to choose the revision of a read.
//
//   - Quorum proves that the leader still leads, which makes a read linearizable. quorum.go has
//     the proof, and heartbeats.go sends the messages that it needs.
//   - Batches lets concurrent reads share one such proof, or one request to the leader.
//   - Waiters wakes the reads that wait for a revision.
//   - Freshness bounds the age of the member's state, for reads that need no proof.
//
// A fully consistent read joins a batch, which asks the leader for a read index. The leader notes its
// commit index, has the Quorum confirm its term, and answers once that index is applied. The member
// then waits until it has applied the index too.
//
// Each type has its own lock, and calls no callback while it holds it. Only the heartbeats nest:
// their lock is taken before that of a sender.
package reads

// Package largechange plans and writes the changes of relationships that can exceed one
// transaction. docs/internals/large-changes.md gives the reasons for its design.
//
// Start with runner.go. An operation only produces a Plan. Runner.Run compares that with what the
// caller has confirmed, writes it in a safe order (change.go, with package bulk), and asks for a new
// plan if concurrent writes have made it outdated.
//
// A Target (target.go) is the main schema or a store. It only validates, commits a part and suspends.
// hold.go ties the review of a delete to its commit.
//
// The operations are in import.go, replace.go, delete.go, cascade.go, member.go, moves.go and undo.go.
// plan_write.go and preview.go serve their dry runs.
//
// Invariants:
//
//   - With a digest, each transaction carries out a plan that has this digest, or changes nothing.
//   - A plan that lists its updates never deletes a relationship that was written after it.
//   - All transactions of a change have one label (backend.Labeler).
//   - The target admits each part as it would any other write of the caller. Only a suspension,
//     the journal of a cascade, the fence and the end of a recorded move are exempt.
package largechange

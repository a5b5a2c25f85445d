// Package witness compares two schemas for all possible relationships. For a permission, it finds
// relationships under which a subject has it in one schema and not in the other, or proves that there
// are none.
//
// terms.go translates both schemas into one set of terms, search.go and expand.go search them,
// example.go builds an example and has the engine confirm it, and report.go attributes the
// differences to edits. prove.go uses the same search for claims about one schema, and needs.go
// finds the premises of a proof.
//
// # What is compared
//
// A world is any finite set of relationships that either schema allows, with any context that decides
// its caveats. Each schema sees the relationships that it allows. The subject is an object of any type,
// or a userset that some relation allows. The engine's limits, such as the depth, are ignored.
//
// # The search
//
// An object affects the objects that refer to it only by which of its sets hold the subject. So the
// search describes an object by a node: its type, whether it is the subject's own object, and goals,
// which are sets that must or must not hold the subject. There are finitely many nodes.
//
// Expanding a node tries every way to reduce its goals to demands on its relations: that some
// relationship leads to an object with a goal, or that none does. Each demand of the first kind gets a
// relationship of its own, which must also respect those of the second kind. That leads to further nodes.
//
// The search for an example solves a node once all nodes below it are solved. Its result has no cycle,
// and counts only if the engine confirms it on both schemas.
//
// # Why a proof is complete
//
// Relationships may form cycles, so the lack of such an example proves nothing. A second search
// therefore assumes whatever it cannot refute, with one exception: a set holds a subject only by a
// finite chain of reasons. A goal is a reason if the search derived it from a positive goal of the root.
// A relationship that passes on a reason must lead to a solved node. Any other only has to lead to a node
// that is not refuted, whose positive goals become the reasons. A node that remains unsolved under these
// assumptions is refuted.
//
// No node that describes an object of a real world is ever refuted. Assume that none has been so far.
// Unless a cycle leads through the right side of an exclusion, the sets that hold the subject can be
// ranked by their stratum, and then by the step of the least fixpoint that adds the subject. Among the
// expansions is the one that chooses the real operands and relationships of the lowest rank. All its
// relationships lead to real objects, so not to refuted nodes, and those with reasons lead to reasons of a
// lower rank. By induction on the rank, the node is solved.
//
// The search admits more than real worlds: several nodes may claim to be the subject's object, and a
// changed caveat may have any pair of results. That can leave a permission undecided, but never makes it
// unchanged. Permissions that can depend on a cycle through an exclusion have no such ranks. They are
// unchanged only if no edit reaches them.
package witness

// Package bootstrap decides how a node without a cluster founds one, or which member it asks to join.
//
// The node asks the nodes at its configured addresses for their state. If one has a cluster, it asks to
// be added. Otherwise, once as many nodes as expected know each other, the one with the lowest id
// proposes them as founders.
//
// Invariants:
//
//   - Every node makes a durable pledge to at most one set of founders, or to one cluster that it joins.
//   - The log starts with exactly that set, once all of them have pledged. So two sets that share a node
//     can never both found a cluster.
//   - A node that hears of a pledge founds no other cluster, and a node under a Hold proposes none.
//
// The only lock is that of Pledge. It covers the comparison with the earlier pledge, and the file.
package bootstrap

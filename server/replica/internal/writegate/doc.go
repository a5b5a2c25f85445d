// Package writegate decides when the leader appends a write to its log.
//
// A committed entry cannot be refused or reordered, and revocations, consistent reads and a new
// leader all wait until it is applied. So writes queue here, and the log holds only a little work.
// The gate predicts no cost, and no result depends on it.
//
// # Rule
//
// A write is in flight from its admission until it is applied. It is admitted while the bytes in flight
// are below a window, both for its Lane and for its caller in that lane. A write whose size does not
// limit its work counts as one Unit, which is also the smallest window.
//
// The apply lag of a write is the time that the state machine works while the write is in flight. It
// excludes waits for disks and links. A window that is in use doubles with each round of writes whose
// lag is at most MaxLag. It falls to one Unit after any other write, and to two once it is unused. A
// lane whose writes already lag admits nothing more until one is applied, unless it is for revocations.
//
// Of the callers that wait in a lane, the one whose writes have taken the least time goes first.
//
// While a voter is low on memory, the bytes of an applied write stay in flight for one second per
// Unit, because merges and compactions release them only later.
//
// # Bound
//
// Lanes do not wait for each other, so a revocation waits only for the writes in flight, however many
// are queued. In each lane, these are about twice MaxLag of work, or one write if that takes longer. A
// burst begins with two. Only if a caller turns from cheap to expensive writes without a pause can they
// fill a whole window, once: 16 Units, or one for each millisecond of commit latency up to 128.
package writegate

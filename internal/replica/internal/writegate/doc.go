// Package writegate decides when the leader appends a write to its log.
//
// A committed entry cannot be refused or reordered, and revocations, consistent reads and a new
// leader all wait until it is applied. So expensive writes queue here, and the log holds only a
// little work. The gate predicts no cost, and no result depends on it.
//
// # Rule
//
// A flow is the writes of one caller and Kind. It is heavy if its writes are large, or if the last
// one was slow to apply, and light otherwise. A write is in flight from its admission until it is
// applied, and is admitted while the bytes in flight are below these windows:
//
//   - that of its flow, which limits a burst until its cost is measured;
//   - for a heavy flow, one that all heavy flows share. They take turns by the time that they used;
//   - for a light flow whose writes are not small, one that limits the bursts of many callers together.
//     Revocations have their own.
//
// A window that is in use doubles with each round of writes, and falls to one Unit if a write has
// waited for more than MaxLag of work. For the heavy flows' window, all work counts. For the others,
// only their own does, so that nobody else's import slows them. While a window holds a light write
// back, the next heavy one waits, for at most as long as the last one took.
//
// Nothing is admitted while the state machine spends more than MaxLag on one batch. Each commit
// would take one of raft's few places for batches, and raft stops when they are full.
//
// While a voter is low on memory, medium and bulk writes are each limited to one Unit a second.
// While a voter lags, the next part of a large change waits, for at most maxLagPause.
//
// # Order
//
// Writes that waited enter the log one at a time, in the order of their admission. A write never
// overtakes a small one of its caller. It overtakes any other only if that cannot be admitted until
// Grace after its own arrival. If the caller has given the earlier write up, its cancellation has that
// long to reach the leader. That makes a late write rare, but not impossible: the network can delay
// a write or its cancellation for longer.
//
// A small write that was returned from a batch and sent again has lost its place, so its caller's next
// write may have passed meanwhile. Its Hold gives the cancellation time to arrive: Grace, or less if a
// deadline had shortened the wait of its batch.
//
// # Rounds
//
// An append costs each member a sync and several messages, however few entries it has. So while earlier
// entries are unfinished, admitted small writes are held, and handed to the log together.
//
//   - An idle leader holds nothing, and no write is held for longer than roundInterval.
//   - All writes pass through one queue, and enter the log in its order. One that must not be held
//     begins a round at once, behind those that are held.
//   - A write whose context ends before its turn is never appended.
//
// # Bound
//
// A revocation waits for Grace and for the writes in flight, however many heavy ones are queued. In each shared
// window, these are about twice MaxLag of work, or one write if that takes longer. A burst begins with
// two. Only if a caller turns from cheap to expensive writes without a pause can they fill a whole
// window, once: 16 Units, or one for each millisecond of commit latency up to 128.
package writegate

package replica

import (
	"crypto/sha256"
	"errors"
	"maps"
	"slices"
	"time"
)

// The idempotency table is replicated state: all members must forget a key at the same entry. So
// a change to these values needs a cluster version.
//
//   - Every key is kept for retryAge by the log's time. No write is refused: the table grows with
//     the write rate instead.
//   - Pemba's clients send an automatic key with every write, and repeat it for at most 90 s. So
//     above maxRetries, those keys are forgotten after automaticRetryAge already.
//   - The newest retryEntries of the callers' own keys are kept for ownRetryAge. An import may be
//     repeated days later, and must not restore a grant that was revoked since. That age counts by
//     the confirmed time of a kindExpire entry, so that a wrong clock cannot discard these keys.
//
// Before formatAging, only a new key causes expiry, and the newest retryEntries of both queues are
// kept at any age.
const (
	retryAge = 10 * time.Minute

	maxRetries        = 1_000_000
	automaticRetryAge = 2 * time.Minute

	retryEntries = 200_000
	ownRetryAge  = 7 * 24 * time.Hour
)

// maxQueueDetails bounds the details of all refusals in a queue, in bytes. The oldest go first.
const maxQueueDetails = 2 << 20

// retriesFull is the message with which versions before formatRetries refuse keys above maxRetries.
const retriesFull = "too many writes with idempotency keys within ten minutes"

// errRetryMismatch becomes a *RetryMismatchError for the proposer, because the log
// only has hashes of keys.
var errRetryMismatch = errors.New("the retry key was used for another write")

// errAbandoned is the result of a proposal that its proposer no longer waits for.
var errAbandoned = errors.New("the proposal was abandoned")

// idempotencyKey is the hash of an identity and its key; zero for none.
type idempotencyKey [16]byte

func newIdempotencyKey(identity, key string) (k idempotencyKey) {
	if key == "" {
		return k
	}
	e := &encoder{}
	e.String(identity)
	e.String(key)
	sum := sha256.Sum256(e.Buf)
	copy(k[:], sum[:])
	return k
}

// retryEntry is an entry of the idempotency table.
type retryEntry struct {
	key    idempotencyKey
	digest [16]byte // of the command
	stage  uint64   // id of the import; 0 for other commands
	time   int64    // of its entry, in milliseconds
	result storedResult
}

// retryQueue has entries in the order of the log. From formatAging on, their times never decrease.
type retryQueue struct {
	entries     []*retryEntry
	summarized  int // entries before this index have no details
	detailBytes int
}

func (q *retryQueue) push(m *retryEntry) {
	q.entries = append(q.entries, m)
	q.detailBytes += m.result.detailBytes()
	for q.detailBytes > maxQueueDetails {
		oldest := &q.entries[q.summarized].result
		q.detailBytes -= oldest.detailBytes()
		oldest.dropDetails()
		q.summarized++
	}
}

func (q *retryQueue) pop() *retryEntry {
	m := q.entries[0]
	q.entries[0] = nil
	q.entries = q.entries[1:]
	q.summarized = max(q.summarized-1, 0)
	q.detailBytes -= m.result.detailBytes()
	return m
}

// hasExpired reports whether the first entry has reached an age.
func (q *retryQueue) hasExpired(now int64, age time.Duration) bool {
	return len(q.entries) > 0 && q.entries[0].time <= now-age.Milliseconds()
}

// hasExcess reports whether the first entry has reached an age, in a queue of at least retryEntries.
func (q *retryQueue) hasExcess(now int64, age time.Duration) bool {
	return len(q.entries) >= retryEntries && q.hasExpired(now, age)
}

// clampTimes limits the time of each entry to now, and to the time of the next entry.
func (q *retryQueue) clampTimes(now int64) {
	limit := now
	for _, m := range slices.Backward(q.entries) {
		m.time = min(m.time, limit)
		limit = m.time
	}
}

// retries is the idempotency table.
type retries struct {
	byKey     map[idempotencyKey]*retryEntry
	peak      int        // the largest size of byKey since it was allocated
	own       retryQueue // with the callers' own keys
	automatic retryQueue // with the keys that clients made for their own retries
}

func newRetries() *retries { return &retries{byKey: map[idempotencyKey]*retryEntry{}} }

func (r *retries) find(k idempotencyKey) *retryEntry { return r.byKey[k] }

// add remembers a proposal.
func (r *retries) add(m *retryEntry, automatic bool) {
	r.byKey[m.key] = m
	r.peak = max(r.peak, len(r.byKey))
	if automatic {
		r.automatic.push(m)
	} else {
		r.own.push(m)
	}
}

func (r *retries) full() bool { return len(r.byKey) >= maxRetries }

// expire forgets the keys that have expired by the log's time.
func (r *retries) expire(now int64) {
	for r.automatic.hasExpired(now, retryAge) {
		r.forgetOldest(&r.automatic)
	}
	r.expireExcess(now)
}

// expireExcess is the part of expire that also applies before formatAging.
func (r *retries) expireExcess(now int64) {
	for _, q := range []*retryQueue{&r.own, &r.automatic} {
		for q.hasExcess(now, retryAge) {
			r.forgetOldest(q)
		}
	}
	for r.full() && r.automatic.hasExcess(now, automaticRetryAge) {
		r.forgetOldest(&r.automatic)
	}
	r.shrink()
}

// expireOwn forgets the callers' own keys that have expired by a confirmed time.
func (r *retries) expireOwn(confirmed int64) {
	for r.own.hasExpired(confirmed, ownRetryAge) {
		r.forgetOldest(&r.own)
	}
	r.shrink()
}

// hasExpired reports whether expire or expireOwn would forget a key.
func (r *retries) hasExpired(now, confirmed int64) bool {
	return r.automatic.hasExpired(now, retryAge) ||
		(r.full() && r.automatic.hasExcess(now, automaticRetryAge)) ||
		r.own.hasExcess(now, retryAge) ||
		r.own.hasExpired(confirmed, ownRetryAge)
}

func (r *retries) forgetOldest(q *retryQueue) { delete(r.byKey, q.pop().key) }

// shrink releases the memory of forgotten keys once they are the majority, so that copying takes
// constant time for each.
func (r *retries) shrink() {
	if len(r.byKey) >= r.peak/2 {
		return
	}
	r.byKey = reallocated(r.byKey)
	r.peak = len(r.byKey)
	r.own.entries = slices.Clone(r.own.entries)
	r.automatic.entries = slices.Clone(r.automatic.entries)
}

// reallocated returns a copy without unused capacity. Both delete and maps.Clone keep it.
func reallocated[K comparable, V any](m map[K]V) map[K]V {
	smaller := make(map[K]V, len(m))
	maps.Copy(smaller, m)
	return smaller
}

// clampTimes corrects entries that were dated by a clock that was ahead. Each would otherwise keep
// all later keys of its queue until its date.
func (r *retries) clampTimes(now int64, version int) {
	r.own.clampTimes(now)
	if version >= formatAging { // members of version 8 leave these times unchanged
		r.automatic.clampTimes(now)
	}
}

package replica

import (
	"crypto/sha256"
	"errors"
	"time"

	"github.com/pemba-authz/pemba/server/store"
)

// Proposals with a retry key are remembered while they are among the last
// retryEntries, or younger than retryAge by the log's time.
const (
	retryEntries = 200_000
	retryAge     = 10 * time.Minute

	// maxRetries is the largest number of remembered proposals. If there are more
	// within one retryAge, they are refused.
	maxRetries = 1_000_000
)

// errRetryMismatch becomes a *RetryMismatchError for the proposer, because the log
// only has hashes of keys.
var errRetryMismatch = errors.New("the retry key was used for another write")

// errSettled is the result of a proposal that its proposer no longer waits for.
var errSettled = errors.New("the proposal was abandoned")

// retryKey is the hash of an identity and its key; zero for none.
type retryKey [16]byte

func newRetryKey(identity, key string) (k retryKey) {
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

// remembered is the result of a proposal.
type remembered struct {
	key     retryKey
	digest  [16]byte // of the command
	stage   uint64   // id of the import; 0 for other commands
	time    int64    // of its entry, in milliseconds
	outcome store.Outcome
	refusal error // nil if it was applied

	repeated bool // in a session: the result came from an earlier command with the same retry key
}

// retries remembers proposals with a retry key, the oldest first.
type retries struct {
	byKey map[retryKey]*remembered
	queue []*remembered
}

func newRetries() *retries { return &retries{byKey: map[retryKey]*remembered{}} }

func (r *retries) find(k retryKey) *remembered { return r.byKey[k] }

// add remembers a proposal.
func (r *retries) add(m *remembered) {
	r.byKey[m.key] = m
	r.queue = append(r.queue, m)
}

// hasCapacity forgets old proposals, and reports whether another one can be
// remembered.
func (r *retries) hasCapacity(now int64) bool {
	for len(r.queue) >= retryEntries && r.queue[0].time <= now-retryAge.Milliseconds() {
		delete(r.byKey, r.queue[0].key)
		r.queue[0] = nil
		r.queue = r.queue[1:]
	}
	return len(r.queue) < maxRetries
}

package replica

import (
	"runtime"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/store"
)

func (b *bench) writeAutomatic(key string) {
	b.enter(&command{kind: kindTransaction, key: newIdempotencyKey("anne", key), automaticKey: true})
}

func (b *bench) knows(key string) bool { return b.m.knowsOutcome(newIdempotencyKey("anne", key)) }

// advance applies an entry without a key after a duration.
func (b *bench) advance(d time.Duration) {
	b.now += d.Milliseconds()
	b.enter(&command{kind: kindDrop})
}

// reload replaces the state by that of its snapshot.
func (b *bench) reload() {
	b.t.Helper()
	s, _, err := decodeState(b.snapshot())
	if err != nil {
		b.t.Fatal(err)
	}
	b.m.state = s
}

func TestKeysExpireOnEveryEntry(t *testing.T) {
	for _, version := range []int{formatRetries, formatAging} {
		b := newBench(t)
		b.enter(raiseTo(version))
		b.writeAutomatic("automatic")
		b.enter(retried(t, "own", store.Transaction{}))
		b.advance(retryAge - time.Millisecond)
		if !b.knows("automatic") {
			t.Errorf("version %d forgot a young key", version)
		}
		b.advance(time.Millisecond)
		if b.knows("automatic") != (version < formatAging) || !b.knows("own") {
			t.Errorf("version %d keeps the automatic key: %t, the caller's: %t", version, b.knows("automatic"), b.knows("own"))
		}
		later := time.UnixMilli(b.now).Add(ownRetryAge)
		if due := b.m.hasExpiredKeys(later, later); due != (version == formatAging) {
			t.Errorf("version %d needs an entry for expiry: %t", version, due)
		}
	}
}

func TestKeysExpireAfterClockCorrection(t *testing.T) {
	for _, version := range []int{formatRetries, formatAging} {
		b := newBench(t)
		b.enter(raiseTo(version))
		b.advance(month)
		b.writeAutomatic("ahead")
		b.now -= month.Milliseconds()
		b.enter(&command{kind: kindTime})
		b.writeAutomatic("corrected")
		b.reload()
		b.advance(retryAge / 2)
		if version < formatAging {
			if b.m.state.retries.automatic.entries[0].time <= b.now {
				t.Error("the time of a key differs from that on a member of the earlier release")
			}
			b.enter(raiseTo(formatAging))
		}
		b.writeAutomatic("young")
		b.advance(retryAge / 2)
		if b.knows("ahead") || b.knows("corrected") || !b.knows("young") {
			t.Errorf("corrected at version %d: %d keys remain, want only the young one", version, len(b.m.state.retries.byKey))
		}
	}
}

func TestKeysExpireWhileIdle(t *testing.T) {
	c := newClock()
	r := open(t, Config{InMemory: true, Now: c.now, MaxClockSkew: -1})
	const automatic = retry.AutomaticKeyPrefix + "1"
	propose(t, r, Proposal{IdempotencyKey: automatic})
	propose(t, r, Proposal{IdempotencyKey: "own"})
	var done leaderTasks
	for _, step := range []struct {
		wait           time.Duration
		automatic, own bool
	}{
		{retryAge - time.Second, true, true},
		{time.Second, false, true},
		{ownRetryAge - retryAge - time.Second, false, true},
		{time.Second, false, false},
	} {
		c.pass(step.wait)
		if err := r.doLeaderTasks(t.Context(), &done); err != nil {
			t.Fatal(err)
		}
		if r.HasResult("", automatic) != step.automatic || r.HasResult("", "own") != step.own {
			t.Errorf("the table does not match %+v", step)
		}
	}
}

func TestKeysExpireOnAllMembersWithOneEntry(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		all := g.found(3)
		leader := g.leader()
		const key = retry.AutomaticKeyPrefix + "1"
		wrote := propose(t, leader, Proposal{IdempotencyKey: key})
		pause(t.Context(), retryAge-time.Minute)
		before := leader.node.raft.LastIndex()
		pause(t.Context(), 2*time.Minute)
		for _, r := range all {
			entries := r.node.raft.LastIndex() - before
			if r.HasResult("", key) || entries != 1 || r.Head() != wrote.Revision {
				t.Errorf("%s keeps the key: %t, after %d entries, at revision %d", r.id, r.HasResult("", key), entries, r.Head())
			}
		}
	})
}

func TestKeysSurviveWrongClock(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		r, wall := g.single(func(*Config) {})
		grant := Proposal{Tx: touch(t, "document:a#viewer@user:anne"), IdempotencyKey: "import"}
		propose(t, r, grant)
		propose(t, r, deleteDocuments())
		propose(t, r, Proposal{IdempotencyKey: retry.AutomaticKeyPrefix + "1"}) // makes the leader propose expiry
		wall.set(month)
		pause(t.Context(), 3*choresEvery)
		wall.set(0)
		if !propose(t, r, grant).Repeated {
			t.Error("a retry restored a revoked grant")
		}
	})
}

func liveHeapBytes() int64 {
	runtime.GC()
	runtime.GC() // pools take two collections
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestKeysReleaseMemory(t *testing.T) {
	const keys = 500_000
	before := liveHeapBytes()
	r := newRetries()
	fillRetries(r, 0, keys, 0, true)
	fillRetries(r, keys, 1, 1, true)
	all := sessions{}
	s := all.use(proposalID{session: 1}, 0)
	for i := range uint64(keys) {
		s.add(i+1, &sessionResult{})
	}
	r.expire(retryAge.Milliseconds())
	all.use(proposalID{session: 1, watermark: keys}, 0)
	if kept := liveHeapBytes() - before; kept > 4*keys { // the queue alone had twice that
		t.Errorf("%d bytes remain", kept)
	}
	runtime.KeepAlive(r)
	runtime.KeepAlive(all)
}

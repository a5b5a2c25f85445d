package replica

import (
	"encoding/binary"
	"errors"
	"reflect"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

func retried(t *testing.T, key string, tx store.Transaction) *command {
	return &command{kind: kindTransaction, tx: tx, key: newIdempotencyKey("anne", key)}
}

func TestIdempotencyKeys(t *testing.T) {
	b := newBench(t)
	b.must(schemaOf(testSchema))
	create := store.Transaction{Updates: []store.Update{{Op: store.Create, Relationship: relationship(t, "document:a#viewer@user:anne")}}}
	bad := touch(t, "document:a#owner@user:anne")

	first := b.enter(retried(t, "one", create))
	refused := b.enter(retried(t, "two", bad))
	if first.refusal != nil || refused.refusal == nil {
		t.Fatal(first.refusal, refused.refusal)
	}
	b.must(touch(t, "document:b#viewer@user:anne"))
	check := func(b *bench) {
		t.Helper()
		again := b.enter(retried(t, "one", create))
		if again.refusal != nil || !again.repeated || !reflect.DeepEqual(again.outcome, first.outcome) {
			t.Errorf("the repeat came to %+v, the first to %+v", again, first)
		}
		again = b.enter(retried(t, "two", bad))
		var unknown *engine.UnknownRelationError
		var update *store.UpdateError
		if !again.repeated || !errors.As(again.refusal, &unknown) || !errors.As(again.refusal, &update) || again.refusal.Error() != refused.refusal.Error() {
			t.Errorf("the repeat came to %#v, the first to %#v", again.refusal, refused.refusal)
		}
		if other := b.enter(retried(t, "one", bad)); !errors.Is(other.refusal, errRetryMismatch) {
			t.Errorf("the key of another write came to %+v", other)
		}
		if bob := b.enter(&command{kind: kindTransaction, tx: create, key: newIdempotencyKey("bob", "one")}); bob.refusal == nil {
			t.Errorf("the key of another identity came to %+v", bob)
		}
	}
	check(b)
	snapshot := b.snapshot()
	s, _, err := decodeState(snapshot)
	if err != nil {
		t.Fatal(err)
	}
	b.m.state = s // as after a restart
	check(b)
}

// fillRetries adds n keys, numbered from first, to a table.
func fillRetries(r *retries, first, n int, millis int64, automatic bool) {
	result := storeResult(store.Outcome{}, nil)
	for i := first; i < first+n; i++ {
		r.add(&retryEntry{key: numberedKey(i), time: millis, result: result}, automatic)
	}
}

func numberedKey(i int) (k idempotencyKey) {
	binary.BigEndian.PutUint64(k[:], uint64(i)+1)
	return k
}

func TestRetriesAreForgotten(t *testing.T) {
	r := newRetries()
	known := func(millis int64, i int) bool {
		r.expireExcess(millis)
		return r.find(numberedKey(i)) != nil
	}
	age := retryAge.Milliseconds()
	automaticAge := automaticRetryAge.Milliseconds()
	fillRetries(r, 0, retryEntries+1, 0, false)
	fillRetries(r, retryEntries+1, retryEntries+1, 0, true)
	if !known(age-1, 0) || !known(age-1, retryEntries+1) {
		t.Error("a young key was forgotten, although the table is not full")
	}

	fillRetries(r, len(r.byKey), maxRetries, automaticAge, true)
	if !known(automaticAge-1, retryEntries+1) {
		t.Error("an automatic key was forgotten while its client may retry")
	}
	if known(automaticAge, retryEntries+1) {
		t.Error("a full table keeps an old automatic key")
	}
	if !known(age-1, 0) {
		t.Error("a full table has forgotten a caller's own key")
	}
	if known(age, 1) || !known(age, 2) || len(r.own.entries) != retryEntries-1 || len(r.byKey) != len(r.own.entries)+len(r.automatic.entries) {
		t.Errorf("%d keys are remembered, in queues of %d and %d", len(r.byKey), len(r.own.entries), len(r.automatic.entries))
	}
}

// The log of an earlier version keeps its meaning, and a retry matches across the upgrade.
func TestFullRetryTable(t *testing.T) {
	b := newBench(t)
	b.enter(raiseTo(formatExtended))
	b.must(schemaOf(testSchema))
	write := func(key string, automatic bool) *applied {
		c := retried(t, key, touch(t, "document:a#viewer@user:anne"))
		c.automaticKey = automatic
		return b.enter(c)
	}
	write("before", false)
	fillRetries(b.m.state.retries, 0, maxRetries, b.now, false)
	if a := write("held", false); !errors.As(a.refusal, new(*UnavailableError)) {
		t.Errorf("version 7 came to %+v", a)
	}
	b.enter(raiseTo(formatRetries))
	for key, automatic := range map[string]bool{"own": false, "automatic": true} {
		if a := write(key, automatic); a.refusal != nil || a.repeated {
			t.Errorf("%s key: %+v", key, a)
		}
	}
	restarted, _, err := decodeState(b.snapshot())
	if err != nil || len(restarted.retries.automatic.entries) != 1 || restarted.secret != b.m.state.secret {
		t.Fatalf("the state does not survive a snapshot: %v", err)
	}
	b.m.state = restarted
	for _, key := range []string{"before", "own", "automatic"} {
		if a := write(key, true); a.refusal != nil || !a.repeated {
			t.Errorf("the retry of %q came to %+v", key, a)
		}
	}
}

// TestImportRetried commits an import again with the same key: once as a new import
// of the same relationships, and once as exactly the same import.
func TestImportRetried(t *testing.T) {
	b := newBench(t)
	b.must(schemaOf(testSchema))
	stage := func(id uint64, names ...string) {
		for i, name := range names {
			b.enter(&command{kind: kindStage, stage: id, part: i, updates: []engine.Relationship{relationship(t, "document:"+name+"#viewer@user:anne")}})
		}
	}
	commit := func(id uint64, parts int) *applied {
		return b.enter(&command{kind: kindImport, stage: id, part: parts, key: newIdempotencyKey("anne", "import")})
	}
	stage(1, "a", "b")
	stage(2, "a", "b")
	stage(3, "a", "c")
	first := commit(1, 2)
	if first.refusal != nil || first.outcome.Created != 2 {
		t.Fatalf("%+v", first)
	}
	for name, again := range map[string]*applied{"another of the same": commit(2, 2), "the same": commit(1, 2)} {
		if !again.repeated || !reflect.DeepEqual(again.outcome, first.outcome) {
			t.Errorf("%s: %+v", name, again)
		}
	}
	if other := commit(3, 2); !errors.Is(other.refusal, errRetryMismatch) || b.m.state.stages.total != 0 {
		t.Errorf("another one: %+v; %d are still staged", other, b.m.state.stages.total)
	}
}

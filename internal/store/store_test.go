package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
)

// testSchema is the schema of most tests.
const testSchema = `use expiration

caveat on_day(day string, today string) { day == today }

definition user {}

definition group {
	relation member: user | group#member
}

definition document {
	relation viewer: user | user:* | group#member | user with on_day | user with expiration | user with on_day and expiration
	relation editor: user | group#member
	permission view = viewer + editor
}
`

// testTime is the time of the transactions in tests.
var testTime = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// smallMemTable makes databases that open quickly, for tests that open many.
const smallMemTable = 1 << 20

// emptyState is the base of a store whose log has no snapshot.
func emptyState() ([]byte, error) { return nil, nil }

func stateOf(state []byte) func() ([]byte, error) {
	return func() ([]byte, error) { return state, nil }
}

// open opens a store at the empty state. At the end of the test, the store is verified and closed.
func open(t testing.TB, config Config) *Store {
	t.Helper()
	return openVerified(t, config, nil)
}

// reopen shuts a store, and opens it at the state that it had, as a log does after a snapshot.
func reopen(t testing.TB, s *Store, config Config) *Store {
	t.Helper()
	state := s.State()
	shut(t, s)
	return openVerified(t, config, state)
}

func openVerified(t testing.TB, config Config, state []byte) *Store {
	t.Helper()
	s, err := OpenAt(config, stateOf(state))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { shut(t, s) })
	return s
}

// shut verifies and closes a store, unless the test has closed it.
func shut(t testing.TB, s *Store) {
	t.Helper()
	s.mu.Lock()
	stopped := s.stopped
	s.mu.Unlock()
	if stopped {
		return
	}
	if err := s.Verify(context.Background(), nil); err != nil {
		t.Error(err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

func apply(t testing.TB, s *Store, tx *Transaction) *Outcome {
	t.Helper()
	if tx.Time.IsZero() {
		tx.Time = testTime
	}
	out, err := s.Apply(s.Head()+1, tx)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func parse(t testing.TB, text string) engine.Relationship {
	t.Helper()
	r, err := engine.ParseRelationship(text)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func updates(t testing.TB, op Op, texts ...string) []Update {
	t.Helper()
	var us []Update
	for _, text := range texts {
		us = append(us, Update{op, parse(t, text)})
	}
	return us
}

// snapshot returns a snapshot that is closed at the end of the test.
func snapshot(t testing.TB, s *Store, rev Revision) *Snapshot {
	t.Helper()
	sn, err := s.Snapshot(rev)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(sn.Close)
	return sn
}

// TestReader runs the test suite of the engine on snapshots, with and without a
// graph.
func TestReader(t *testing.T) {
	for name, cacheBytes := range map[string]int64{"graph": 0, "database": -1} {
		t.Run(name, func(t *testing.T) {
			var s *Store
			load := func(t *testing.T, rels []engine.Relationship) engine.Reader {
				s = open(t, Config{InMemory: true, CacheBytes: cacheBytes})
				text := testSchema
				apply(t, s, &Transaction{Schema: &text})
				applyUnchecked(t, s, rels)
				return snapshot(t, s, 0)
			}
			enginetest.TestReader(t, load)
		})
	}
}

// applyUnchecked creates relationships even if the schema does not allow them.
func applyUnchecked(t testing.TB, s *Store, rels []engine.Relationship) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.newValidator(s.state.head+1, &Transaction{Time: testTime})
	for _, r := range rels {
		value, err := encodeTrait(r.Trait)
		if err != nil {
			t.Fatal(err)
		}
		c := &change{key: forwardKey(nil, &r), stamped: true, has: true, after: value}
		c.Relationship = r
		v.named = append(v.named, c)
	}
	slices.SortFunc(v.named, func(a, b *change) int { return bytes.Compare(a.key, b.key) })
	if err := runSteps(t.Context(), v.readSchema, v.settle, v.finish); err != nil {
		t.Fatal(err)
	}
	if err := s.commit(v); err != nil {
		t.Fatal(err)
	}
}

func TestRevisions(t *testing.T) {
	s := open(t, Config{InMemory: true})
	text := testSchema
	apply(t, s, &Transaction{Schema: &text})
	for i := range 50 {
		apply(t, s, &Transaction{Updates: updates(t, Create, fmt.Sprintf("document:d#viewer@user:u%02d", i))})
	}
	for i := range 51 {
		n, err := snapshot(t, s, Revision(i+1)).Count(context.Background(), Filter{})
		if err != nil || n != int64(i) {
			t.Errorf("revision %d has %d relationships, %v; want %d", i+1, n, err, i)
		}
	}
}

// TestWritten looks up the author of a relationship.
func TestWritten(t *testing.T) {
	s := open(t, Config{InMemory: true})
	text := testSchema
	apply(t, s, &Transaction{Schema: &text})
	apply(t, s, &Transaction{Actor: "anne", Metadata: map[string]any{"ticket": "T-1"}, Updates: updates(t, Create, "document:a#viewer@user:bob")})
	apply(t, s, &Transaction{Actor: "carl", Updates: updates(t, Create, "document:a#viewer@user:dora")})
	r, rev, ok, err := snapshot(t, s, 0).Written(parse(t, "document:a#viewer@user:bob"))
	if err != nil || !ok || rev != 2 || r.String() != "document:a#viewer@user:bob" {
		t.Fatal(r, rev, ok, err)
	}
	record, ok, err := snapshot(t, s, rev).ChangeRecord()
	if err != nil || !ok || record.Actor != "anne" || record.Metadata["ticket"] != "T-1" {
		t.Fatal(record, ok, err)
	}
}

func TestCountOfSchemas(t *testing.T) {
	s := open(t, Config{InMemory: true})
	for i := range 3 * cachedSchemas {
		text := fmt.Sprintf("definition user%02d {}", i)
		apply(t, s, &Transaction{Schema: &text})
	}
	for i := range 3 * cachedSchemas {
		got, rev, err := snapshot(t, s, Revision(i+1)).SchemaRevision()
		if err != nil || rev != Revision(i+1) || got.Source() != fmt.Sprintf("definition user%02d {}", i) {
			t.Errorf("revision %d: %v %v", i+1, rev, err)
		}
	}
	if n := len(s.db().schemas.compiled); n != cachedSchemas {
		t.Errorf("%d compiled schemas are kept; want %d", n, cachedSchemas)
	}
}

func TestLargestSchema(t *testing.T) {
	s := open(t, Config{InMemory: true})
	text := testSchema + strings.Repeat("// padding\n", (MaxSchema-len(testSchema))/11)
	apply(t, s, &Transaction{Schema: &text})
	text += strings.Repeat("/", 12)
	if _, err := s.Apply(s.Head()+1, &Transaction{Schema: &text}); err == nil {
		t.Error("a schema above the limit was written")
	}
}

func TestLimits(t *testing.T) {
	s := open(t, Config{InMemory: true})
	text := testSchema
	apply(t, s, &Transaction{Schema: &text})
	value := []byte("\"" + strings.Repeat("x", MaxDocument-2) + "\"")
	apply(t, s, &Transaction{Documents: []DocumentUpdate{{Key: "big", Class: ClassOpen, Value: value}}})
	var large *DocumentTooLargeError
	_, err := s.Apply(3, &Transaction{Documents: []DocumentUpdate{{Key: "big", Class: ClassOpen, Value: append(value, ' ')}}})
	if !errors.As(err, &large) {
		t.Errorf("document above the limit: %v", err)
	}
	context := func(n int) []Update {
		return updates(t, Touch, `document:d#viewer@user:u[on_day:{"day":"`+strings.Repeat("é", n)+`"}]`)
	}
	apply(t, s, &Transaction{Updates: context((MaxStoredContext - 10) / 2)})
	var tooLarge *ContextTooLargeError
	if _, err := s.Apply(4, &Transaction{Updates: context(MaxContext/2 - 4), SmallContexts: true}); !errors.As(err, &tooLarge) {
		t.Errorf("context above the limit of older clusters: %v", err)
	}
	if _, err := s.Apply(5, &Transaction{Updates: context(MaxStoredContext/2 - 4)}); !errors.As(err, &tooLarge) {
		t.Errorf("context above the limit: %v", err)
	}
}

// engineAt returns an engine on a snapshot that is closed at the end of the test.
func engineAt(t testing.TB, s *Store, rev Revision) (*engine.Engine, *Snapshot) {
	t.Helper()
	sn := snapshot(t, s, rev)
	compiled, err := sn.Schema()
	must(t, err)
	return &engine.Engine{Schema: compiled, Reader: sn, Now: testTime}, sn
}

func withSchema(t testing.TB, s *Store) *Store {
	t.Helper()
	text := testSchema
	apply(t, s, &Transaction{Schema: &text})
	return s
}

func TestDocumentUnchanged(t *testing.T) {
	c := Config{Dir: t.TempDir(), MinFree: 1, memTable: smallMemTable}
	s := withSchema(t, open(t, c))
	for _, value := range [][]byte{[]byte("1"), nil} { // at revisions 2 and 4
		at := apply(t, s, &Transaction{Documents: []DocumentUpdate{{Key: "a", Class: ClassOpen, Value: value}}}).Revision
		sn := snapshot(t, withSchema(t, s), 0)
		for since, want := range map[Revision]bool{at - 1: false, at: true, at + 1: true, at + 2: false} {
			if got := sn.DocumentUnchanged("a", since); got != want {
				t.Errorf("changed at %d, unchanged since %d: %v", at, since, got)
			}
		}
		sn.Close()
	}
	if snapshot(t, reopen(t, s, c), 0).DocumentUnchanged("a", 3) {
		t.Error("a restart hides a change")
	}
}

func TestIDs(t *testing.T) {
	s := withSchema(t, open(t, Config{InMemory: true, memTable: smallMemTable}))
	apply(t, s, large(t, 3*keysBeforeSeek))
	apply(t, s, &Transaction{Updates: updates(t, Create, "group:g#member@user:anne2", "group:g#member@user:bob")})
	for _, c := range []struct {
		typ         string
		asSubject   bool
		after, want string
	}{{"user", true, "", "anne anne2 bob"}, {"user", false, "", ""}, {"document", false, "d1", "d10 d11 d12"}} {
		if got, err := snapshot(t, s, 0).IDs(c.typ, c.asSubject, c.after, 3); err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
}

package session

import (
	"context"
	"log/slog"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/protocol/keysession"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// fixture is a Manager on a real replica. Its clock starts a day ago and moves on request.
type fixture struct {
	*Manager
	t       *testing.T
	elapsed atomic.Int64
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t}
	log := slog.New(slog.DiscardHandler)
	r, err := replica.Open(t.Context(), replica.Config{InMemory: true, Logger: log, VerifyEvery: -1})
	f.must(err)
	start := time.Now().Add(-24 * time.Hour)
	f.Manager = Open(Config{Replica: r, Logger: log, Now: func() time.Time { return start.Add(time.Duration(f.elapsed.Load())) }})
	t.Cleanup(func() {
		f.Close()
		f.must(r.Close())
	})
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) advance(d time.Duration) { f.elapsed.Add(int64(d)) }

func (f *fixture) state() State {
	snap, err := f.config.Replica.Snapshot(f.t.Context(), replica.Consistency{Mode: replica.FullyConsistent})
	f.must(err)
	f.t.Cleanup(snap.Close)
	return snap
}

// begin stores a session that lasts an hour, and returns its token.
func (f *fixture) begin(r Record) string {
	r.Begun, r.Expires = f.now(), f.now().Add(time.Hour)
	token, _, updates := Begin(r)
	f.must(f.write(f.t.Context(), updates))
	return token
}

func (f *fixture) find(token string) *Session {
	s, err := Find(f.state(), token)
	f.must(err)
	return s
}

func (f *fixture) documents() (all []store.Document) {
	for doc, err := range f.state().Documents(f.t.Context(), "portal/", "") {
		f.must(err)
		all = append(all, doc)
	}
	return all
}

func TestOnlyTheTokenFindsASession(t *testing.T) {
	f := newFixture(t)
	token := f.begin(Record{Company: "acme", User: "ada"})
	s := f.find(token)
	if s == nil || s.User != "ada" || !s.Seen.Equal(f.now()) {
		t.Fatalf("found %+v", s)
	}
	secret := strings.TrimPrefix(token, browserPrefix)
	for _, wrong := range []string{"", s.ID, browserPrefix + s.ID, secret, machinePrefix + secret, token + "a"} {
		if f.find(wrong) != nil {
			t.Errorf("%q finds a session", wrong)
		}
	}
	for _, doc := range f.documents() {
		if doc.Class != store.ClassSealed || strings.Contains(doc.Key+string(doc.Value), secret) {
			t.Errorf("%s is not sealed, or contains the token", doc.Key)
		}
	}
}

func TestSessionOfKeyNeedsNoBackupKey(t *testing.T) {
	f := newFixture(t)
	token := f.begin(Record{Operator: "support", Role: "read", Proof: "ab", By: "key"})
	f.advance(noteEvery)
	f.Use(f.find(token))
	f.must(f.Flush(t.Context()))
	all := f.documents()
	if len(all) != 2 {
		t.Errorf("%d documents, want the record and its last use", len(all))
	}
	for _, doc := range all {
		if !keysession.IsDocument(doc.Key, doc.Value) {
			t.Errorf("%s would stop a backup without a key: %s", doc.Key, doc.Value)
		}
	}
}

func TestSessionsOfOneUser(t *testing.T) {
	f := newFixture(t)
	want := f.find(f.begin(Record{Company: "acme", User: "ada"}))
	f.begin(Record{Company: "acme", User: "adam"})
	f.begin(Record{Company: "other", User: "ada"})
	f.begin(Record{Operator: "ada"})
	if got, err := Of(t.Context(), f.state(), "acme", "ada"); err != nil || !reflect.DeepEqual(got, []*Session{want}) {
		t.Errorf("got %v, %v; want only %v", got, err, want)
	}
}

func TestLateWritesDoNotRestoreASession(t *testing.T) {
	f := newFixture(t)
	token := f.begin(Record{Company: "acme", User: "ada"})
	s := f.find(token)
	f.advance(noteEvery)
	f.Use(s)
	f.must(f.write(t.Context(), s.End()))
	f.must(f.Flush(t.Context()))
	if err := f.write(t.Context(), []store.DocumentUpdate{s.Rewrite()}); !store.IsRefusal(err) {
		t.Errorf("rewriting an ended session: %v", err)
	}
	if f.find(token) != nil {
		t.Error("the ended session is back")
	}
	f.must(f.Sweep(t.Context()))
	if left := f.documents(); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

func TestTimeouts(t *testing.T) {
	const idle = 10 * time.Minute
	f := newFixture(t)
	unused, used, machine := f.find(f.begin(Record{})), f.find(f.begin(Record{})), f.find(f.begin(Record{Machine: true}))
	expect := func(when string, want [4]bool) {
		t.Helper()
		if got := [4]bool{f.Over(unused, idle), f.Over(used, idle), f.Over(machine, idle), f.Over(unused, 0)}; got != want {
			t.Errorf("%s: over (unused, used, machine, no idle limit) = %v, want %v", when, got, want)
		}
	}
	f.advance(idle)
	expect("at the idle limit", [4]bool{})
	f.Use(used)
	f.advance(time.Second)
	expect("after the idle limit", [4]bool{true})
	f.advance(time.Hour - idle - time.Second)
	f.Use(used)
	expect("at expiry", [4]bool{true, true, true, true})
}

func TestFailedFlushIsRetried(t *testing.T) {
	f := newFixture(t)
	token := f.begin(Record{})
	f.advance(noteEvery)
	f.Use(f.find(token))
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if f.Flush(canceled) == nil {
		t.Fatal("a canceled flush succeeded")
	}
	f.must(f.Flush(t.Context()))
	if got := f.find(token).Seen; !got.Equal(f.now()) {
		t.Errorf("last used at %v, want %v", got, f.now())
	}
}

func TestSweepDeletesOnlyExpiredSessions(t *testing.T) {
	f := newFixture(t)
	var updates []store.DocumentUpdate
	for range batch / 2 { // deleting them takes more than one transaction
		_, _, more := Begin(Record{Company: "acme", User: "ada", Expires: f.now()})
		updates = append(updates, more...)
	}
	f.must(f.write(t.Context(), updates))
	live := f.begin(Record{Operator: "root"})
	f.must(f.Sweep(t.Context()))
	if n := len(f.documents()); n != 1 || f.find(live) == nil {
		t.Errorf("%d documents are left; want only the live session", n)
	}
}

func TestUsesAreWrittenTogether(t *testing.T) {
	f := newFixture(t)
	token := f.begin(Record{})
	for range 10 {
		f.advance(time.Second)
		f.Use(f.find(token))
	}
	f.must(f.flush(t.Context(), true))
	if s := f.find(token); !s.Seen.Equal(s.Begun) {
		t.Error("a use was written before it was due")
	}
	f.must(f.Flush(t.Context()))
	if got := f.find(token).Seen; !got.Equal(f.now()) {
		t.Errorf("last used at %v, want %v", got, f.now())
	}
}

func TestUseCountsForAnOlderSnapshot(t *testing.T) {
	f := newFixture(t)
	s := f.find(f.begin(Record{}))
	f.advance(noteEvery)
	f.Use(s)
	f.must(f.Flush(t.Context()))
	if got := f.Seen(s); !got.Equal(f.now()) {
		t.Errorf("last used at %v, want %v", got, f.now())
	}
	f.must(f.Flush(t.Context()))
	if !f.Seen(s).Equal(s.Begun) {
		t.Error("a written use stays in memory")
	}
}

func TestOlderUseDoesNotReplaceANewerOne(t *testing.T) {
	f := newFixture(t)
	other := Open(f.config)
	defer other.Close()
	token := f.begin(Record{})
	f.advance(noteEvery)
	other.Use(f.find(token))
	f.advance(noteEvery)
	f.Use(f.find(token))
	f.must(f.Flush(t.Context()))
	f.must(other.Flush(t.Context()))
	if got := f.find(token).Seen; !got.Equal(f.now()) {
		t.Errorf("last used at %v, want %v", got, f.now())
	}
}

func TestLateUseIsWrittenAtOnce(t *testing.T) {
	f := newFixture(t)
	deadline := time.Now().Add(noteEvery - 5*time.Second) // before the periodic write
	token := f.begin(Record{})
	for range 2 { // the second write follows a pause
		f.advance(urgentAfter)
		f.Use(f.find(token))
		for !f.find(token).Seen.Equal(f.now()) {
			if time.Now().After(deadline) {
				t.Fatal("other members do not learn of the use")
			}
			time.Sleep(20 * time.Millisecond)
		}
	}
}

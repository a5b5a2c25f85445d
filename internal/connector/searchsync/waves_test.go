package searchsync

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/connector/setrows"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// mutate changes random rows, and sometimes renames a set, as an upgrade does.
func mutate(r *rand.Rand, old rowSet) rowSet {
	rows := maps.Clone(old)
	pick := func(names string) string {
		all := strings.Fields(names)
		return all[r.IntN(len(all))]
	}
	const sets, users, documents = "A B C D", "u0 u1 u2 *", "d0 d1 d2 d3 d0 d1 d2 d3 d0#edit"
	for range 1 + r.IntN(1+r.IntN(24)) {
		from := pick("link link link member member member direct")
		text := map[string]string{"link": pick(documents) + ">" + pick(sets), "member": pick(sets) + ">" + pick(users), "direct": pick(documents) + ">" + pick(users)}[from]
		key := keyOfText(text)
		if _, has := rows[key]; has || from == "direct" && r.IntN(2) == 0 {
			delete(rows, key)
		} else if from == "link" || key.Subject.Object.ID == "*" {
			rows[key] = []engine.State{engine.Yes, engine.Yes, engine.Yes, engine.Conditional}[r.IntN(4)]
		} else {
			rows[key] = []engine.State{engine.Yes, engine.Yes, engine.Yes, engine.No, engine.Conditional}[r.IntN(5)]
		}
	}
	if r.IntN(4) > 0 {
		return rows
	}
	a := keyOfText(pick(sets) + ">*").Set
	b := keyOfText(pick(sets) + ">*").Set
	swap := func(s engine.SetRef) engine.SetRef {
		if other, ok := (map[engine.SetRef]engine.SetRef{a: b, b: a})[s]; ok {
			return other
		}
		return s
	}
	renamed := rowSet{}
	for key, state := range rows {
		renamed[setrows.Key{Set: swap(key.Set), Subject: swap(key.Subject)}] = state
	}
	return renamed
}

// disturb lets something fail in the next step, and reports whether that is a kill.
func (w *world) disturb() (killed bool) {
	r := w.random
	left := r.IntN(1 + r.IntN(70))
	victim := []string{"d0", "d1", "user:u0", "user:*"}[r.IntN(4)]
	status := []int{http.StatusServiceUnavailable, http.StatusGatewayTimeout}[r.IntN(2)]
	mode := r.IntN(7)
	w.fault = func(call, _, id string) int {
		left--
		switch {
		case mode < 2 && left < 0, mode == 2 && left == -1, mode == 3 && r.IntN(12) == 0:
			return status
		case mode == 4 && left < 30 && id == victim && call == "update":
			w.mayHide = w.mayHide || w.refusesGrant(victim)
			return http.StatusForbidden
		case mode == 5 && left < 30 && id == victim, mode == 6 && left < 30 && call == "POST _refresh":
			return http.StatusServiceUnavailable
		}
		return 0
	}
	return mode < 2
}

// refusesGrant reports whether a document lacks only grants, which are skipped if it rejects them.
func (w *world) refusesGrant(id string) bool {
	c := w.indexes.collections.named(documentIndex)
	if strings.HasPrefix(id, "user:") {
		c = w.indexes.collections.named(subjectsIndex)
	}
	r, _ := w.newest(c.name, id)
	for _, grants := range c.decode(r.source).differences(c.want(id)) {
		if !grants {
			return false
		}
	}
	return true
}

// beat stores a heartbeat that stays fresh however slow the test is.
func (w *world) beat() { w.must(w.indexes.Heartbeat(w.t.Context(), -time.Hour)) }

// age makes all that lags overdue.
func (w *world) age() {
	for who := range w.indexes.waits {
		w.indexes.waits[who] = wait{time.Now().Add(-2 * patience), patientSteps}
		w.mayHide = true
	}
}

// TestEveryStateIsRight follows random rows through changes, reloads, failures and kills. The
// world searches after each item of each bulk request.
func TestEveryStateIsRight(t *testing.T) {
	first := testenv.Seed(t)
	failures := 0
	for seed := range uint64(testenv.Size(150, 2000)) {
		r := rand.New(rand.NewPCG(first+seed, 0))
		w := newWorld(t, first+seed, 4, 4, mutate(r, mutate(r, rowSet{})))
		w.beat()
		if seed%8 == 0 {
			w.checks = -100 // too few for any document
		}
		killed := false
		for range 10 {
			rows := mutate(r, w.rows)
			if r.IntN(6) == 0 {
				rows = w.rows
			}
			step := w.apply
			if killed || w.indexes == nil {
				step = w.restart
			} else if r.IntN(6) == 0 {
				step = w.reload
			} else if r.IntN(10) == 0 {
				w.age()
			} else {
				for who := range w.indexes.waits { // a slow machine must not make it overdue
					w.indexes.waits[who] = wait{since: time.Now().Add(time.Hour)}
				}
			}
			w.fault = noFault
			killed = false
			if r.IntN(3) == 0 {
				w.must(step(rows))
				continue
			}
			killed = w.disturb()
			if step(rows) != nil {
				failures++
			}
		}
		w.fault = noFault
		w.must(w.restart(w.rows))
	}
	if failures == 0 {
		t.Error("no step has failed")
	}
}

// many repeats a pattern for the numbers from 10 on.
func many(n int, pattern string) (rows string) {
	for i := range n {
		rows += " " + strings.ReplaceAll(pattern, "N", fmt.Sprint(10+i))
	}
	return rows
}

// TestWrites counts the written documents, beside 100 members of A and 100 documents that link to it.
func TestWrites(t *testing.T) {
	crowd := many(100, "A>uN") + many(100, "dN>A")
	for name, c := range map[string]struct {
		before, after       string
		subjects, documents int
	}{
		"a membership":                     {"", "A>u0", 1, 0},
		"a share":                          {"", "d0>A", 0, 1},
		"a user moves":                     {"A>u0", "B>u0", 1, 0},
		"a document moves":                 {"d0>A", "d0>B", 0, 1},
		"one joins, a document leaves":     {"d0>A", "A>u0", 1, 1},
		"one leaves, a document joins":     {"A>u0", "d0>A", 1, 1},
		"all of these":                     {"A>u0 d0>A", "A>u1 d1>A", 2, 2},
		"both move":                        {"A>u0 d0>A", "B>u0 d0>B", 2, 1},
		"a set is renamed":                 {"B>u0 B>u1 d0>B d1>B", "C>u0 C>u1 d0>C d1>C", 4, 2},
		"a set becomes public":             {"A>u0", "A>* !A>u1", 3, 0},
		"a set becomes private":            {"A>* !A>u1", "A>u0", 3, 0},
		"both move, and others cross them": {"A>u0 d0>A d1>B", "B>u0 d0>B d1>A", 2, 4},
		"many move, and others cross them": {many(maxPins+1, "B>uN") + " d0>B d1>C", many(maxPins+1, "C>uN") + " d0>C d1>B", 4 * (maxPins + 1), 3},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, 2, 2, rowsOf(crowd+" "+c.before))
			clear(w.written)
			w.must(w.apply(rowsOf(crowd + " " + c.after)))
			if w.written[subjectsIndex] != c.subjects || w.written[documentIndex] != c.documents {
				t.Errorf("wrote %v, want %d subjects and %d documents", w.written, c.subjects, c.documents)
			}
		})
	}
}

func TestRequests(t *testing.T) {
	w := newWorld(t, 1, 2, 2, rowsOf("A>u0 d0>A"))
	for _, c := range []struct {
		rows     string
		requests int
	}{{"A>u0 d0>A A>u1", 5}, {"A>u0 d0>A A>u1 d1>A", 6}, {"A>u0 d0>A d1>A", 5}, {"A>u0 d0>A", 6}} {
		w.requests = 0
		w.must(w.apply(rowsOf(c.rows)))
		if w.requests != c.requests {
			t.Errorf("%s takes %d requests, want %d", c.rows, w.requests, c.requests)
		}
	}
}

// TestKillsDoNotPileUpCopies kills each process once it has filled a copy, which differs every time.
func TestKillsDoNotPileUpCopies(t *testing.T) {
	w := newWorld(t, 1, 2, 2, rowsOf("A>u0 A>u1 d0>A"))
	w.checks = -100
	killed := false
	w.fault = func(call, index, _ string) int {
		killed = killed || call == "update" && index == documentIndex
		if killed {
			return http.StatusServiceUnavailable
		}
		return 0
	}
	for i := range 5 {
		killed = false
		if w.restart(rowsOf("A>u0 d0>A d0>u1"+many(1+i, "A>uN"))) == nil {
			t.Fatal("the step has succeeded")
		}
		if sets := w.subject("user:u0")[setsField].([]any); len(sets) != 2 {
			t.Fatalf("u0 is in %v, want its set and one copy", sets)
		}
	}
}

// TestLaggingDocument has d0 fail while u0 moves with it from A to B, and u1 just leaves A.
func TestLaggingDocument(t *testing.T) {
	for name, failure := range map[string]struct {
		calls  []string
		status int
	}{
		"unavailable": {[]string{"get", "update"}, http.StatusServiceUnavailable},
		"unwritable":  {[]string{"update"}, http.StatusServiceUnavailable},
		"read-only":   {[]string{"update"}, http.StatusForbidden},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, 2, 2, rowsOf("A>u0 A>u1 d0>A d1>A"))
			w.beat()
			w.fault = func(call, _, id string) int {
				if id == "d0" && slices.Contains(failure.calls, call) {
					return failure.status
				}
				return 0
			}
			rows := rowsOf("B>u0 d0>B d1>A")
			if w.apply(rows) == nil || w.finds("u1", "d1") {
				t.Error("the step must fail, but revoke what hides nothing")
			}
			w.age()
			if w.apply(rows) == nil || w.finds("u0", "d1") {
				t.Error("the step must fail, but no longer delay a revocation")
			}
			w.fault = noFault
			w.must(w.apply(rows))
		})
	}
}

// TestRejectionWithoutHeartbeat is --once, whose process ends before anything is overdue.
func TestRejectionWithoutHeartbeat(t *testing.T) {
	w := newWorld(t, 1, 2, 2, rowsOf("A>u0 d0>A d1>A"))
	w.must(w.indexes.Heartbeat(t.Context(), 2*patience))
	w.mayHide = true
	w.fault = func(call, _, id string) int {
		if call == "update" && id == "d0" {
			return http.StatusForbidden
		}
		return 0
	}
	if w.restart(rowsOf("B>u0 d0>B d1>A")) == nil || w.finds("u0", "d1") {
		t.Error("the step must fail, but not delay a revocation")
	}
}

// A member must not leave a set before the wildcard that replaces it can be written.
func TestUnmappedSubjectLags(t *testing.T) {
	w := newWorld(t, 1, 2, 2, rowsOf("A>u0 d0>A"))
	w.beat()
	w.indexes.checked = time.Time{} // as after any failure
	w.fault = func(call, index, _ string) int {
		if call == "PUT _mapping" && index == subjectsIndex {
			return http.StatusServiceUnavailable
		}
		return 0
	}
	rows := rowsOf("A>* d0>A")
	if w.apply(rows) == nil || !w.finds("u0", "d0") {
		t.Error("the step must fail, and hide nothing")
	}
	w.fault = noFault
	w.must(w.apply(rows))
}

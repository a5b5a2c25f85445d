package spicedb

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// TestEveryStateOfACopy fails each step of one first copy and one --replace in turn, and runs
// the import again after further changes.
func TestEveryStateOfACopy(t *testing.T) {
	for _, kind := range []string{"postgres", "back"} {
		for _, phase := range []string{"first", "replace"} {
			for step, failed := int32(1), true; failed; step += testenv.Size[int32](13, 1) {
				failed = false
				t.Run(fmt.Sprintf("%s/%s/%03d", kind, phase, step), func(t *testing.T) { // names of one length get one history
					w := newWorld(t, kind)
					copyAfterChanges := func(failAt int32, first int) error {
						for range 4 {
							w.change()
						}
						for user := range 5 { // too many for one transaction
							w.write(0, touch(relationship("viewer", first+user, "")))
						}
						ctx, kill := context.WithCancel(t.Context())
						defer kill()
						_, err := (&run{world: w, failAt: failAt, fault: codes.Canceled, kill: kill}).begin(ctx, false)
						return err
					}
					if phase == "replace" {
						must(t, copyAfterChanges(0, 10))
					}
					err := copyAfterChanges(step, 20)
					must(t, copyAfterChanges(0, 30))
					if !w.equal() || w.suspended == 0 {
						t.Fatalf("equal: %t, after %d suspended revisions", w.equal(), w.suspended)
					}
					failed = err != nil
				})
			}
		}
	}
}

// TestEveryStateOfAFollower restarts an import with a kill, a refusal or an outage at its
// first step, its second, and so on, while the source changes.
func TestEveryStateOfAFollower(t *testing.T) {
	for _, kind := range []string{"postgres", "old", "pemba", "back"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, kind)
			for step := int32(1); step < 60 && !t.Failed(); step += testenv.Size[int32](19, 1) {
				for _, fault := range []codes.Code{codes.Canceled, codes.PermissionDenied, codes.Unavailable} {
					w.change()
					r := (&run{world: w, failAt: step, fault: fault}).start(true)
					for range 3 {
						w.change()
					}
					testenv.Eventually(t, "the import fails or catches up", func() bool { return r.ended.Load() || r.steps.Load() > step && w.equal() })
					r.stop()
					if said := fmt.Sprint(r.err); !strings.Contains(said, "planned") && !strings.Contains(said, "canceled") {
						t.Errorf("step %d, %v: %s", step, fault, said)
					}
				}
			}
			w.change()
			r := (&run{world: w}).start(true)
			defer r.stop()
			r.awaits("waiting for changes")
			if !w.equal() {
				t.Error("the import waits although changes are outstanding")
			}
		})
	}
}

func (r *run) awaits(note string) {
	r.t.Helper()
	testenv.Eventually(r.t, note, func() bool { return r.ended.Load() || r.said(note) })
	if !r.said(note) {
		r.t.Fatalf("the import ended before %q: %v", note, r.err)
	}
}

func TestFollowSkipsRepetitionsAndPlacesSchemas(t *testing.T) {
	w := newWorld(t, "postgres")
	w.write(0, touch(relationship("viewer", 0, "")))
	r := (&run{world: w}).start(true)
	defer r.stop()
	r.awaits("; 0 applied")
	w.write(1, remove(relationship("viewer", 0, ""))) // the watch repeats the grant after it
	r.awaits("; 1 applied")
	w.writeSchema()
	w.write(2, touch(relationship("viewer", 1, "")))
	r.awaits("; 2 applied")
	if !w.equal() || r.said("comparing all") {
		t.Errorf("equal: %t; compared everything: %t", w.equal(), r.said("comparing all"))
	}
}

func TestRefutedPropertyStopsTheImportAtOnce(t *testing.T) {
	w := newWorld(t, "postgres")
	m, err := (&run{world: w}).begin(t.Context(), false)
	must(t, err)
	m.Pemba = w.target
	m.Schema = m.Source.Schema + "\ndefinition page {\nrelation reader: user:*\n// property closed = private(reader)\n}"
	if _, err := m.Begin(t.Context()); err == nil || !strings.Contains(err.Error(), "property closed is refuted") {
		t.Errorf("Begin: %v", err)
	}
}

func TestFollowFromCollectedRevision(t *testing.T) {
	w := newWorld(t, "postgres")
	w.write(0, touch(relationship("viewer", 0, "")))
	_, err := (&run{world: w}).begin(t.Context(), false)
	must(t, err)
	w.write(0, remove(relationship("viewer", 0, "")))
	w.write(0, touch(relationship("viewer", 1, "")))
	w.mu.Lock()
	w.collected = 3
	w.mu.Unlock()
	r := (&run{world: w}).start(true)
	defer r.stop()
	r.awaits("no longer keeps")
	testenv.Eventually(t, "the revocation arrives", w.equal)
}

// TestAbandonedCopyKeepsRevocations restarts a leftover follower after clients have switched.
func TestAbandonedCopyKeepsRevocations(t *testing.T) {
	for _, current := range []time.Time{{}, time.Now().Add(-2 * abandonedAfter)} {
		w := newWorld(t, "postgres")
		w.write(0, touch(relationship("viewer", 0, "")))
		m, err := (&run{world: w}).begin(t.Context(), false)
		must(t, err)
		m.Pemba, m.state.current = w.target, current
		must(t, m.commit(t.Context(), m.stored, []*v1.RelationshipUpdate{remove(relationship("viewer", 0, ""))}, m.state))
		w.write(0, touch(relationship("viewer", 1, "")))
		w.write(0, touch(relationship("viewer", 2, "")))
		w.mu.Lock()
		w.collected = 3
		// The follower may save its position before the watch fails, but must change nothing.
		w.states, w.reached = []string{w.stateOf(w.target)}, 0
		w.mu.Unlock()
		r := (&run{world: w}).start(true)
		testenv.Eventually(t, "the import ends", r.ended.Load)
		if !strings.Contains(fmt.Sprint(r.err), "pass --replace") || strings.Contains(w.stateOf(w.target), "viewer@user:0") {
			t.Errorf("after %v:\n%s", r.err, w.stateOf(w.target))
		}
	}
}

func TestFollowPastObstacles(t *testing.T) {
	w := newWorld(t, "postgres")
	var broken atomic.Bool
	r := (&run{world: w, alter: func(message any) {
		if read, ok := message.(*v1.ReadSchemaResponse); ok && broken.Load() {
			read.SchemaText += " unknown"
		}
		watched, _ := message.(*v1.WatchResponse)
		for _, u := range watched.GetUpdates() {
			if fields := u.Relationship.GetOptionalCaveat().GetContext().GetFields(); fields["id"].GetStringValue() == "13" {
				fields["id"] = structpb.NewBoolValue(true)
			}
		}
	}}).start(true)
	defer r.stop()
	r.awaits("; 0 applied")
	w.write(0, touch(relationship("guest", 0, "13")), touch(relationship("banned", 1, "")))
	r.awaits("; 1 quarantined")
	if err := w.check("guest", 0); !strings.Contains(fmt.Sprint(err), quarantineCaveat) || !strings.Contains(w.stateOf(w.target), "banned@user:1") {
		t.Errorf("the check says %v in\n%s", err, w.stateOf(w.target))
	}
	w.write(0, touch(relationship("guest", 0, "1")))
	testenv.Eventually(t, "the correction ends the quarantine", w.equal)

	broken.Store(true)
	w.writeSchema()
	testenv.Eventually(t, "an unusable schema ends the import", r.ended.Load)
	if err := w.check("view", 0); !strings.Contains(fmt.Sprint(err), "suspended") {
		t.Errorf("after %v, a check says %v", r.err, err)
	}
}

func TestVerifySuppliesContext(t *testing.T) {
	w := newWorld(t, "postgres")
	w.write(0, touch(relationship("guest", 0, "1")))
	m, err := (&run{world: w}).begin(t.Context(), false)
	must(t, err)
	m.Explain = func(context.Context, *v1.CheckPermissionRequest) string { return "" }
	_, err = v1.NewSchemaServiceClient(w.target).WriteSchema(t.Context(), &v1.WriteSchemaRequest{
		Schema: strings.NewReplacer("==", "!=", "!=", "==").Replace(m.Source.Schema),
	})
	must(t, err)
	v, _, err := m.Verify(t.Context(), 50)
	must(t, err)
	if v.Different == 0 || !strings.Contains(fmt.Sprint(v.Examples), `with the context {"asked":`) {
		t.Errorf("an inverted caveat goes unnoticed: %+v", v)
	}
}

func TestCopyOfLargeContexts(t *testing.T) {
	testenv.Long(t, "copies more than a difference keeps in memory")
	w := newWorld(t, "pemba")
	w.idType = "string"
	w.writeSchema()
	var all []*v1.Relationship
	for user := range 150 { // the last two are too large
		all = append(all, relationship("guest", user, strings.Repeat("x", store.MaxStoredContext-len(`{"id":""}`)-147+user)))
	}
	r := &run{world: w}
	m := &Import{Source: List("list", w.stateOf(w.direct), all), Pemba: w.target, Reporter: r}
	_, err := m.Begin(t.Context())
	must(t, err)
	if _, _, err := m.Copy(t.Context()); !errors.Is(err, ErrObstacles) || !r.said("148 is refused") || !r.said("149 is refused") || m.state.version != 0 {
		t.Fatalf("%v, at version %d", err, m.state.version)
	}
	m.Quarantine = true
	_, _, err = m.Copy(t.Context())
	must(t, err)
	if v, n, err := m.Verify(t.Context(), 1); err != nil || !v.Same() || n != len(all) || m.Quarantined() != 2 {
		t.Errorf("%d relationships, %d quarantined, %v", n, m.Quarantined(), err)
	}
}

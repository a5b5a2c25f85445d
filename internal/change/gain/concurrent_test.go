package gain_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// race is a world whose writers overlap, on the members of a cluster or on one server.
type race struct {
	*world
	members []*servertest.Harness
	storeID string
}

// writer is one call of a race.
type writer struct {
	name string
	run  func(*servertest.Harness) error
}

// result is all that a sequential order must explain.
type result struct {
	reasons string // of each writer
	left    string
}

func (r *race) callContext() context.Context {
	if r.storeID == "" {
		return r.Context()
	}
	return metadata.AppendToOutgoingContext(r.Context(), headers.Store, r.storeID, headers.AllowRemaining, "true") // for the helper "blocked"
}

func (r *race) deleteObject(text string) writer {
	request := &pembav1.DeleteObjectRequest{Object: servertest.Object(r, text)}
	return writer{"the delete of " + text, func(h *servertest.Harness) error {
		_, err := pembav1.NewTransactionServiceClient(h.Conn).DeleteObject(r.callContext(), request)
		return err
	}}
}

func (r *race) deleteMatching(f *v1.RelationshipFilter) writer {
	request := &pembav1.DeleteMatchingRequest{Delete: &v1.DeleteRelationshipsRequest{RelationshipFilter: f}}
	return writer{fmt.Sprint("the delete of ", f), func(h *servertest.Harness) error {
		_, err := pembav1.NewTransactionServiceClient(h.Conn).DeleteMatching(r.callContext(), request)
		return err
	}}
}

func (r *race) write(text string) writer {
	update := &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: servertest.Relationship(r, text)}
	return writer{"the write of " + text, func(h *servertest.Harness) error {
		stream, err := pembav1.NewTransactionServiceClient(h.Conn).WriteBulk(r.callContext())
		if err != nil {
			return err
		}
		_ = stream.Send(&pembav1.WriteBulkRequest{Options: &pembav1.WriteBulkOptions{}}) // the responses have the reason
		_ = stream.Send(&pembav1.WriteBulkRequest{Updates: []*v1.RelationshipUpdate{update}})
		_, err = servertest.CountResults(stream, stream.CloseSend())
		return err
	}}
}

// plant adds what few random worlds have: two bans, of which either suffices.
func (r *race) plant(person string) {
	planted := []string{
		"folder:left#banned@" + person, "folder:right#banned@" + person, "folder:both#viewer@user:*",
		"folder:both#parent@folder:left", "folder:both#parent@folder:right", "folder:open#viewer@user:*",
	}
	r.place.add(planted)
	r.all = r.place.stored()
}

// rivals returns writers that may depend on each other.
func (r *race) rivals(person string) []writer {
	filters := r.filters()
	others := []writer{
		r.deleteObject(r.pick(r.folder(), r.team(), r.org())),
		r.deleteMatching(filters[r.IntN(3)]),
		r.write(r.pick(r.folder()+"#banned@"+r.person(), "folder:open#viewer@"+r.person())),
	}
	other := others[r.IntN(len(others))]
	switch r.IntN(3) {
	case 0:
		right := &v1.RelationshipFilter{ResourceType: "folder", OptionalResourceId: "right"}
		return []writer{r.deleteObject("folder:left"), r.deleteMatching(right), other}
	case 1:
		return []writer{r.deleteObject(person), r.write("folder:open#banned@" + person), other}
	}
	return others
}

// outcomeOf lets a function call the writers, and restores the world.
func (r *race) outcomeOf(writers []writer, schedule func(call func(i int))) result {
	reasons := make([]string, len(writers))
	schedule(func(i int) {
		err := writers[i].run(r.members[i%len(r.members)])
		reasons[i] = servertest.PembaReason(err)
		if err != nil && reasons[i] != "WOULD_GRANT" && reasons[i] != "INCOMPLETE" {
			r.Errorf("%s: %v", writers[i].name, err)
		}
	})
	left := r.place.stored()
	r.place.drop(without(left, r.all...))
	r.place.add(without(r.all, left...))
	return result{reasons: fmt.Sprintf("%q", reasons), left: strings.Join(left, "\n")}
}

func (r *race) check(writers []writer) {
	got := r.outcomeOf(writers, func(call func(int)) {
		var running sync.WaitGroup
		for i := range writers {
			running.Go(func() { call(i) })
		}
		running.Wait()
	})
	if strings.Contains(got.reasons, "WOULD_GRANT") {
		r.seen["refused"]++
	}
	for _, order := range [][]int{{0, 1, 2}, {1, 0, 2}, {2, 0, 1}, {2, 1, 0}, {0, 2, 1}, {1, 2, 0}} {
		sequential := r.outcomeOf(writers, func(call func(int)) {
			for _, i := range order {
				call(i)
			}
		})
		if sequential == got {
			return
		}
	}
	left := strings.Split(got.left, "\n")
	r.Fatalf("in store %q, no order of %s, %s and %s returns %s, deletes %s and adds %s to\n%s", r.storeID, writers[0].name, writers[1].name, writers[2].name,
		got.reasons, without(r.all, left...), without(left, r.all...), strings.Join(r.all, "\n"))
}

// The sequential results are those of the same server, which TestDeletesEqualModel compares with the model.
func TestSomeOrderExplainsConcurrentDeletes(t *testing.T) {
	for name, members := range map[string][]*servertest.Harness{"alone": {servertest.Start(t, nil)}, "cluster": servertest.StartCluster(t, 3, nil)} {
		t.Run(name, func(t *testing.T) {
			main := newMain(members[0])
			for _, h := range members { // each asks its own schema whether a delete needs a review
				_, err := h.Replica.WaitFor(t.Context(), main.Replica.Head())
				must(t, err)
			}
			eachWorld(t, func(w *world) {
				r := &race{world: w, members: members}
				w.place = main
				main.drop(main.stored())
				if w.IntN(2) == 0 {
					s := newStore(w, members[0])
					w.place = s
					r.storeID = s.id
				}
				w.fill()
				person := w.person()
				r.plant(person)
				for range 4 {
					r.check(r.rivals(person))
				}
			}, "refused")
		})
	}
}

// A race seldom has a write between a review and its commit.
func TestBanDuringAReviewStays(t *testing.T) {
	const ban = "folder:open#banned@user:eve"
	for _, inStore := range []bool{false, true} {
		h := servertest.StartStepper(t, 100)
		r := &race{world: &world{T: t, place: newMain(h.Harness)}}
		if inStore {
			s := newStore(t, h.Harness)
			r.place = s
			r.storeID = s.id
		}
		r.place.add([]string{"folder:open#viewer@user:*", "folder:own#viewer@user:eve"})
		h.Action.Store(new(func(context.Context) { r.place.add([]string{ban}) }))
		h.Countdown.Store(1)
		must(t, r.deleteObject("user:eve").run(h.Harness))
		if left := r.place.stored(); !slices.Equal(left, []string{ban, "folder:open#viewer@user:*"}) {
			t.Errorf("in a store: %t; the delete leaves %q", inStore, left)
		}
	}
}

// A store's delete ends with a round for the grants that arrived before its commit.
func TestLateRoundKeepsBans(t *testing.T) {
	const ban = "folder:old#banned@user:eve"
	const grant = "folder:old#viewer@user:bo"
	for _, c := range []struct{ before, after, left []string }{
		{after: []string{ban, grant}, left: []string{ban, grant}},
		{before: []string{grant}, after: []string{ban}, left: []string{ban}},
		{before: []string{ban, grant}, left: []string{ban, grant}}, // one write, after the last look of the review
	} {
		h := servertest.StartStepper(t, 100)
		s := newStore(t, h.Harness)
		r := &race{world: &world{T: t, place: s}, storeID: s.id}
		s.add([]string{"folder:old#viewer@user:*"})
		h.Action.Store(new(func(context.Context) {
			s.add(c.before)
			h.Afterward.Store(new(func() { s.add(c.after) }))
		}))
		h.Countdown.Store(1)
		must(t, r.deleteObject("folder:old").run(h.Harness))
		if left := s.stored(); !slices.Equal(left, c.left) {
			t.Errorf("with %q before the commit and %q after it, the delete leaves %q", c.before, c.after, left)
		}
	}
}

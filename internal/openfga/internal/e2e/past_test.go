package e2e

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func receiveAll[T any](stream grpc.ServerStreamingClient[T], err error) (all []*T, _ error) {
	for err == nil {
		var m *T
		if m, err = stream.Recv(); err == nil {
			all = append(all, m)
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return all, err
}

func (n *node) exactHead() *v1.Consistency {
	return &v1.Consistency{Requirement: &v1.Consistency_AtExactSnapshot{AtExactSnapshot: &v1.ZedToken{Token: n.replica.Token(n.replica.Head())}}}
}

// since selects the revisions after one.
func (n *node) since(revision uint64) *pembav1.UndoSelection {
	return &pembav1.UndoSelection{Revisions: []*pembav1.RevisionRange{{First: revision + 1, Last: uint64(n.replica.Head())}}}
}

func TestPastReads(t *testing.T) {
	n := start(t, server.Config{})
	n.newStore(t, "")
	early := n.replica.Head()
	id := n.newStore(t, pages, "page:1#reader@user:jo")
	path, then, when := "/stores/"+id, n.replica.Head(), time.Now()
	for time.Since(when) < 2*time.Millisecond { // revisions have milliseconds
		n.wantHTTP(t, 200, "true", path+"/check", checkBody)
	}
	n.load(t, id, "-page:1#reader@user:jo")
	later, err := n.writeModel(t.Context(), id, parseModel(t, "type user\ntype page\n relations\n  define reader: [page]"))
	must(t, err)
	for _, at := range []string{fmt.Sprint(then), n.replica.Token(then), when.Format(time.RFC3339Nano)} {
		n.wantHTTP(t, 200, "false", path+"/check", checkBody)
		for _, c := range [][3]string{
			{"/check", checkBody, "true"}, {"/list-objects", listBody, "page:1"}, {"/streamed-list-objects", listBody, "page:1"},
			{"/expand", checkBody, "user:jo"}, {"/read", "{}", "user:jo"},
			{"/list-users", `{"object":{"type":"page","id":"1"},"relation":"reader","user_filters":[{"type":"user"}]}`, "jo"},
		} {
			if got := n.wantHTTP(t, 200, c[2], path+c[0], c[1], "Pemba-At", at).Get("Pemba-At"); got != fmt.Sprint(then) {
				t.Errorf("%s at %s confirms revision %q, want %d", c[0], at, got, then)
			}
		}
	}
	for _, at := range []string{"", "yesterday", "99999", "2001-01-01", "2999-01-01", "Abcdefghijklmnop"} {
		n.wantHTTP(t, 400, "validation_error", path+"/check", checkBody, "Pemba-At", at)
	}
	n.wantHTTP(t, 404, "did not exist", path+"/check", checkBody, "Pemba-At", fmt.Sprint(early))
	n.wantHTTP(t, 400, "not found", path+"/check", `{"authorization_model_id":"`+later+`",`+checkBody[1:], "Pemba-At", fmt.Sprint(then))
	n.wantHTTP(t, 400, "omit it", path+"/write", "{}", "Pemba-At", fmt.Sprint(then))
}

func TestPastIsOfOneStore(t *testing.T) {
	n, ctx := start(t, server.Config{}), t.Context()
	own, other := n.newStore(t, pages, `page:1#reader@user:jo?cc{"x":true}`, "page:2#reader@user:jo"), n.newStore(t, pages)
	changes, first := pembav1.NewChangeServiceClient(n.conn), uint64(n.replica.Head())
	watch, err := n.WatchStore(ctx, &pembav1.WatchStoreRequest{StoreId: own})
	must(t, err)
	_, err = watch.Header()
	must(t, err)
	n.load(t, other, "page:foreign#reader@user:jo")
	n.load(t, own, `page:1#reader@user:jo?cc{"x":false}`, "-page:2#reader@user:jo", "page:3#reader@user:jo", "page:4#reader@user:jo")
	selection := n.since(first)
	n.load(t, own, "page:4#reader@user:jo?cc")

	event, err := watch.Recv()
	must(t, err)
	undone, err := receiveAll(changes.Undo(ctx, &pembav1.UndoRequest{StoreId: own, Selection: selection}))
	must(t, err)
	if s := undone[len(undone)-1].Summary; s.Reverted != 1 || s.Restored != 1 || s.Deleted != 1 || s.Conflicted != 1 || undone[0].StoreId != own {
		t.Errorf("undo: %v", undone)
	}
	list, err := changes.ListChanges(ctx, &pembav1.ListChangesRequest{StoreId: own, Examples: 10})
	must(t, err)
	if len(event.Updates) != 4 || len(list.Changes) != 5 || !list.Changes[4].Schema || list.Changes[0].Metadata == nil {
		t.Errorf("watch: %v\nlist: %v", event, list)
	}
	if text := fmt.Sprint(event, undone, list); strings.Contains(text, "foreign") || strings.Contains(text, "~") || strings.Contains(text, "reader:") {
		t.Errorf("foreign or stored names in %s", text)
	}
	n.wantHTTP(t, 200, "true", "/stores/"+own+"/check", checkBody)
	n.wantHTTP(t, 200, "foreign", "/stores/"+other+"/read", "{}")
}

func TestPastFailsClosed(t *testing.T) {
	n := start(t, server.Config{})
	changes, access := pembav1.NewChangeServiceClient(n.conn), pembav1.NewAccessServiceClient(n.conn)
	for name, state := range map[string]*pembav1.ImportState{"deleted": nil, "suspended": {Suspended: "test"}, "stale": {StaleAt: timestamppb.New(time.Unix(1, 0))}} {
		t.Run(name, func(t *testing.T) {
			ctx, id := t.Context(), n.newStore(t, pages, "page:1#reader@user:jo")
			then, selection := n.exactHead(), n.since(uint64(n.replica.Head())-1)
			watch, err := n.WatchStore(ctx, &pembav1.WatchStoreRequest{StoreId: id})
			must(t, err)
			_, err = watch.Header()
			must(t, err)
			want := codes.Unavailable
			if state == nil {
				want = codes.NotFound
				_, err = n.DeleteStore(ctx, &fga.DeleteStoreRequest{StoreId: id})
			} else {
				_, err = n.ImportChanges(ctx, &pembav1.ImportChangesRequest{StoreId: id, State: state})
			}
			must(t, err)
			fails := func(_ any, err error) { t.Helper(); wantCode(t, err, want) }
			fails(watch.Recv())
			fails(n.ExplainCheck(ctx, &pembav1.ExplainCheckRequest{StoreId: id, User: "user:jo", Relation: "reader", Object: "page:1", At: then.GetAtExactSnapshot().Token}))
			fails(changes.ListChanges(ctx, &pembav1.ListChangesRequest{StoreId: id}))
			fails(changes.PlanUndo(ctx, &pembav1.PlanUndoRequest{StoreId: id, Selection: selection}))
			fails(receiveAll(changes.Undo(ctx, &pembav1.UndoRequest{StoreId: id, Selection: selection})))
			fails(receiveAll(access.CompareAccess(ctx, &pembav1.CompareAccessRequest{StoreId: id, Consistency: then, After: &pembav1.CompareAccessRequest_Revision{Revision: then}})))
		})
	}
}

// TestPastComparisons compares reported differences with the checks before and after random
// changes of tuples and models.
func TestPastComparisons(t *testing.T) {
	s, changed := &script{node: start(t, server.Config{}), t: t}, 0
	for seed := range testenv.Size(*worlds/5, *worlds) {
		r := rand.New(rand.NewPCG(uint64(seed), 23))
		newModel := func() string {
			for {
				if text := drawModel(r); s.run("model "+text) == "ok" {
					return text
				}
			}
		}
		load := func(count int) {
			var lines []string
			for range count {
				lines = append(lines, pick(r, "", "", "", "-")+drawTuple(r))
			}
			s.load(t, s.store, lines...)
		}
		s.run("store")
		text, given := newModel(), pick(r, `{"x":true}`, `{"x":false}`)
		load(40)
		before := s.allChecks(given)
		for step := range 4 {
			request := &pembav1.CompareAccessRequest{StoreId: s.store, Consistency: s.exactHead(), Context: values(t, given), AllDifferences: true, Explain: true, Examples: 1}
			if step%2 == 0 {
				load(8)
				request.After = &pembav1.CompareAccessRequest_Revision{Revision: s.exactHead()}
			} else {
				next := newModel()
				request.After, text = &pembav1.CompareAccessRequest_Model{Model: protojson.Format(parseModel(t, next))}, text+"\n"+next
			}
			responses, err := receiveAll(pembav1.NewAccessServiceClient(s.conn).CompareAccess(t.Context(), request))
			must(t, err)
			if !responses[len(responses)-1].Summary.GetComplete() || strings.Contains(fmt.Sprint(responses), "~") {
				t.Fatalf("seed %d: incomplete, or with stored names: %v", seed, responses)
			}
			after := s.allChecks(given)
			for q, is := range after {
				want := pembav1.AccessDifference_KIND_UNSPECIFIED
				if is != before[q] {
					changed++
					want = map[string]pembav1.AccessDifference_Kind{"true": pembav1.AccessDifference_KIND_GAINED, "false": pembav1.AccessDifference_KIND_LOST}[is]
				}
				if got := reportedKind(responses, q); got != want {
					t.Fatalf("seed %d, step %d: %v went from %s to %s with %s, reported as %v\n%s\n%s", seed, step, q, before[q], is, given, got, text, s.run("read"))
				}
			}
			before = after
		}
	}
	if changed == 0 {
		t.Error("no check changed")
	}
}

type userCheck struct{ object, relation, user string }

func (s *script) allChecks(given string) map[userCheck]string {
	results := map[userCheck]string{}
	for _, object := range nodes {
		for _, relation := range relations {
			for _, user := range []string{"jo", "$", "stranger"} {
				results[userCheck{object, relation, user}] = s.run("check " + object + "#" + relation + "@user:" + user + " " + given)
			}
		}
	}
	return results
}

func reportedKind(responses []*pembav1.CompareAccessResponse, q userCheck) (kind pembav1.AccessDifference_Kind) {
	for _, r := range responses {
		for _, d := range r.Differences {
			covers := d.Subject.ObjectId == q.user || d.Subject.ObjectId == "*" && !slices.Contains(d.Exceptions, q.user)
			if covers && d.Resource.ObjectType+":"+d.Resource.ObjectId == q.object && d.Permission == q.relation {
				kind = d.Kind
			}
		}
	}
	return kind
}

package e2e

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// indivisible has no safe order in transactions of 500.
func indivisible() []string {
	return slices.Concat([]string{"doc:a#viewer@group:z#member", "doc:a#blocked@group:a#member"},
		apart("group:z#member@user:zoe", "group:m%d#member@group:x#member", "group:a#member@user:zoe"))
}

// eachCheck calls f with the result of a check at every revision from one on.
func (n *node) eachCheck(t *testing.T, id string, from store.Revision, f func(allowed bool, err error)) {
	for rev := from; rev <= n.replica.Head(); rev++ {
		ctx := metadata.AppendToOutgoingContext(t.Context(), "pemba-at", fmt.Sprint(rev))
		r, err := n.Check(ctx, &fga.CheckRequest{StoreId: id, TupleKey: checkKey(t, "doc:a#view@user:zoe")})
		f(r.GetAllowed(), err)
	}
}

func TestFirstLoadSuspendsNothing(t *testing.T) {
	n := startLimited(t, "", 500, server.Config{})
	created, err := n.CreateStore(t.Context(), &fga.CreateStoreRequest{Name: "test"})
	must(t, err)
	before := n.replica.Head()
	must(t, n.writeTuples(t.Context(), t, created.Id, "viewer but not blocked", indivisible()))
	answers := 0
	n.eachCheck(t, created.Id, before, func(allowed bool, err error) {
		if allowed || strings.Contains(fmt.Sprint(err), "suspended") {
			t.Errorf("allowed %t, %v", allowed, err)
		}
		if err == nil {
			answers++
		}
	})
	if answers != 1 {
		t.Errorf("%d revisions answer, want only the last", answers)
	}
}

func TestUnorderedChangeKeepsAnswering(t *testing.T) {
	n := startLimited(t, "", 500, server.Config{})
	id := n.newStore(t, viewModel+"owner")
	before := n.replica.Head()
	for _, change := range []func(context.Context) error{
		func(ctx context.Context) error {
			return n.writeTuples(ctx, t, id, "viewer but not blocked", indivisible())
		},
		func(ctx context.Context) error {
			_, err := n.DeleteTuples(ctx, &pembav1.DeleteTuplesRequest{StoreId: id, Object: "group:"})
			return err
		},
	} {
		must(t, change(metadata.AppendToOutgoingContext(t.Context(), headers.Unordered, "true")))
	}
	n.eachCheck(t, id, before, func(_ bool, err error) { must(t, err) })
	d, err := n.DescribeStore(t.Context(), &pembav1.DescribeStoreRequest{StoreId: id})
	if err != nil || d.Tuples != 2 {
		t.Errorf("%v, %v; want 2 tuples", d, err)
	}
}

// TestSuspendedStoresAreListed lists after few and after many changes, because the list then
// comes from the revisions or from a scan.
func TestSuspendedStoresAreListed(t *testing.T) {
	n := start(t, server.Config{})
	client := pembav1.NewSuspensionServiceClient(n.conn)
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	causes := map[string]pembav1.Suspension_Cause{
		"its copy is incomplete":                           pembav1.Suspension_CAUSE_IMPORT,
		"a large change is incomplete: delete of group:#@": pembav1.Suspension_CAUSE_CHANGE,
	}
	texts := slices.Sorted(maps.Keys(causes))
	want := map[string]pembav1.Suspension_Cause{}
	var ids []string
	for range 150 {
		if len(ids) < 6 {
			created, err := n.CreateStore(t.Context(), &fga.CreateStoreRequest{Name: "test"})
			must(t, err)
			ids = append(ids, created.Id)
		}
		at := random.IntN(len(ids))
		id := ids[at]
		switch action := random.IntN(5); action {
		case 0, 1:
			_, err := n.ImportChanges(t.Context(), &pembav1.ImportChangesRequest{StoreId: id, State: &pembav1.ImportState{Suspended: texts[action]}})
			must(t, err)
			want[id] = causes[texts[action]]
		case 2, 3:
			r, err := client.EndSuspension(t.Context(), &pembav1.EndSuspensionRequest{StoreId: id})
			must(t, err)
			if (len(r.Ended) > 0) != (want[id] != 0) {
				t.Fatalf("ended %v, but the store had %v", r.Ended, want[id])
			}
			delete(want, id)
		default:
			_, err := n.DeleteStore(t.Context(), &fga.DeleteStoreRequest{StoreId: id})
			must(t, err)
			delete(want, id)
			ids = slices.Delete(ids, at, at+1)
		}
		if random.IntN(3) > 0 {
			continue
		}
		listed, err := client.ListSuspensions(t.Context(), &pembav1.ListSuspensionsRequest{})
		must(t, err)
		got := map[string]pembav1.Suspension_Cause{}
		for _, s := range listed.Suspensions {
			got[s.StoreId] = s.Cause
		}
		if !maps.Equal(got, want) {
			t.Fatalf("listed %v, want %v", got, want)
		}
	}
}

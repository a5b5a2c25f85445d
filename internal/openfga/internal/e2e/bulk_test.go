package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const viewModel = `type user
type group
  relations
    define member: [user, group#member]
type doc
  relations
    define blocked: [user, group#member]
    define viewer: [user, group#member]
    define owner: [user]
    define view: `

// apart puts more than one transaction of tuples between two.
func apart(first, format, last string) []string {
	all := []string{first}
	for i := range 1100 {
		all = append(all, fmt.Sprintf(format, i))
	}
	return append(all, last)
}

func (n *node) writeTuples(ctx context.Context, t *testing.T, id, view string, tuples []string) error {
	r := &pembav1.WriteTuplesRequest{StoreId: id}
	if view != "" {
		r.Model = protojson.Format(parseModel(t, viewModel+view))
	}
	for _, text := range tuples {
		r.Tuples = append(r.Tuples, change(t, text).Tuple)
	}
	stream, err := n.WriteTuples(ctx)
	must(t, err)
	_ = stream.Send(r) // CloseAndRecv has the error
	_, err = stream.CloseAndRecv()
	return err
}

// neverAllowed checks zoe at every revision from one on. The last must answer.
func (n *node) neverAllowed(t *testing.T, id, model string, from store.Revision) {
	t.Helper()
	for rev, head := from, n.replica.Head(); rev <= head; rev++ {
		ctx := metadata.AppendToOutgoingContext(t.Context(), "pemba-at", fmt.Sprint(rev))
		r, err := n.Check(ctx, &fga.CheckRequest{StoreId: id, AuthorizationModelId: model, TupleKey: checkKey(t, "doc:a#view@user:zoe")})
		if r.GetAllowed() || err != nil && (rev == head || !strings.Contains(err.Error(), "suspended")) {
			t.Errorf("revision %d: allowed %v, %v", rev, r.GetAllowed(), err)
		}
	}
}

func refusesOrder(err error) bool {
	text := fmt.Sprint(err)
	return servertest.PembaReason(err) == "NO_SAFE_ORDER" && strings.Contains(text, "--suspend") && strings.Contains(text, "--unordered")
}

func TestLargeChangesGrantNothingExtra(t *testing.T) {
	const banning = "viewer but not blocked"
	direct := apart("doc:a#viewer@user:zoe", "doc:a#viewer@user:u%d", "doc:a#blocked@user:zoe")
	groups := []string{"doc:a#viewer@group:z#member", "doc:a#blocked@group:a#member", "doc:b#blocked@group:z#member"}
	members := apart("group:z#member@user:zoe", "group:z#member@group:m%d#member", "group:a#member@user:zoe")
	n := startLimited(t, "", 500, server.Config{})
	for name, c := range map[string]struct {
		view, newer, written string // models: the one that is checked, a later one, and that of the change
		stored, add          []string
		delete               string
		suspends             bool
		want                 uint64
	}{
		"delete":                 {view: banning, stored: direct, delete: "doc:"},
		"delete, pinned model":   {view: banning, newer: "viewer", stored: direct, delete: "doc:"},
		"indivisible delete":     {view: banning, stored: slices.Concat(groups, members), delete: "group:", suspends: true, want: 3},
		"import":                 {view: banning, add: direct, want: 1102},
		"import with model":      {view: "owner", written: banning, stored: direct[:1], add: direct, want: 1102},
		"indivisible import":     {view: banning, stored: groups, add: members, suspends: true, want: 1105},
		"indivisible with model": {view: "owner", written: banning, stored: groups, add: members, suspends: true, want: 1105},
	} {
		t.Run(name, func(t *testing.T) {
			id, pinned := n.newStore(t, viewModel+c.view, c.stored...), ""
			describe := func() *pembav1.DescribeStoreResponse {
				d, err := n.DescribeStore(t.Context(), &pembav1.DescribeStoreRequest{StoreId: id})
				must(t, err)
				return d
			}
			if c.newer != "" {
				pinned = describe().ModelId
				_, err := n.writeModel(t.Context(), id, parseModel(t, viewModel+c.newer))
				must(t, err)
			}
			run := func(ctx context.Context) error {
				if c.delete == "" {
					return n.writeTuples(ctx, t, id, c.written, c.add)
				}
				head := n.replica.Head()
				counted, previewed := n.DeleteTuples(ctx, &pembav1.DeleteTuplesRequest{StoreId: id, Object: c.delete, DryRun: true})
				wrote := n.replica.Head() != head
				done, err := n.DeleteTuples(ctx, &pembav1.DeleteTuplesRequest{StoreId: id, Object: c.delete})
				if wrote || (previewed == nil) != (err == nil) || counted.GetDeleted() != done.GetDeleted() {
					t.Errorf("dry run: %v, %v, wrote: %t; delete: %v, %v", counted, previewed, wrote, done, err)
				}
				return err
			}
			before := n.replica.Head()
			err := run(t.Context())
			if c.suspends {
				if !refusesOrder(err) || n.replica.Head() != before {
					t.Fatalf("want a refusal before any write, got %v", err)
				}
				err = run(metadata.AppendToOutgoingContext(t.Context(), headers.Suspend, "true"))
			}
			must(t, err)
			if n.neverAllowed(t, id, pinned, before); describe().Tuples != c.want {
				t.Errorf("%d tuples, want %d", describe().Tuples, c.want)
			}
		})
	}
}

func TestOnlyTheSameDeleteResumes(t *testing.T) {
	n := start(t, server.Config{})
	id := n.newStore(t, viewModel+"viewer")
	_, err := n.ImportChanges(t.Context(), &pembav1.ImportChangesRequest{StoreId: id, State: &pembav1.ImportState{Suspended: "a large change is incomplete: delete of group:(any)#(any)"}})
	must(t, err)
	ctx := metadata.AppendToOutgoingContext(t.Context(), headers.Suspend, "true")
	for _, object := range []string{"doc:", "group:"} {
		_, err = n.DeleteTuples(ctx, &pembav1.DeleteTuplesRequest{StoreId: id, Object: object})
		must(t, err)
		if _, err = n.Check(ctx, &fga.CheckRequest{StoreId: id, TupleKey: checkKey(t, "doc:a#view@user:zoe")}); (err == nil) != (object == "group:") {
			t.Errorf("after deleting %s: %v", object, err)
		}
	}
}

func TestWriteTuplesRefusesBeforeWriting(t *testing.T) {
	n := start(t, server.Config{})
	id := n.newStore(t, viewModel+"viewer", "doc:a#viewer@user:old?gone")
	before := n.replica.Head()
	for last, code := range map[string]codes.Code{"doc:a#owner@group:g#member": codes.InvalidArgument, "doc:a#viewer@user:old": codes.Aborted} {
		wantCode(t, n.writeTuples(t.Context(), t, id, "owner", apart("doc:a#viewer@user:zoe", "doc:a#viewer@user:u%d", last)), code)
	}
	if n.replica.Head() != before {
		t.Error("a refused import was partly written")
	}
}

func TestWriteTuplesNeedsAdminForModel(t *testing.T) {
	n := start(t, withKeys(t, "write", "admin"))
	as := func(role string) context.Context {
		return metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer key-of-"+role)
	}
	created, err := n.CreateStore(as("admin"), &fga.CreateStoreRequest{Name: "test"})
	must(t, err)
	wantCode(t, n.writeTuples(as("write"), t, created.Id, "viewer", nil), codes.PermissionDenied)
	must(t, n.writeTuples(as("admin"), t, created.Id, "viewer", nil))
	must(t, n.writeTuples(as("write"), t, created.Id, "", []string{"doc:a#viewer@user:zoe"}))
}

func TestEmptyDeleteIsRecorded(t *testing.T) {
	n := start(t, server.Config{})
	id := n.newStore(t, viewModel+"viewer", "doc:a#viewer@user:zoe")
	before := n.replica.Head()
	_, err := n.DeleteTuples(t.Context(), &pembav1.DeleteTuplesRequest{StoreId: id, User: "user:eve"})
	must(t, err)
	snap, err := n.replica.SnapshotAt(n.replica.Head())
	must(t, err)
	defer snap.Close()
	var all []store.Deletion
	for r, err := range snap.Changes(t.Context(), before) {
		must(t, err)
		all = append(all, r.Requests.Deletions...)
	}
	if len(all) != 1 || all[0].More || all[0].Filter.Subject.ID != "eve" {
		t.Errorf("recorded %+v", all)
	}
}

func TestPlanKnowsWhichDeletesMayGrant(t *testing.T) {
	n := start(t, server.Config{})
	// Without a wildcard, a user who loses all tuples can gain nothing.
	public := strings.Replace(viewModel, "owner: [user]", "owner: [user, user:*]", 1)
	id := n.newStore(t, public+"viewer but not blocked", "doc:a#viewer@group:staff#member", "group:staff#member@user:ana",
		"doc:a#blocked@group:outer#member", "group:outer#member@group:inner#member", "group:inner#member@user:bo", "doc:a#blocked@user:cy")
	for user, want := range map[string]bool{"user:ana": false, "user:bo": true, "user:cy": true} {
		relation := "member" // without one, the bans would stay
		if user == "user:cy" {
			relation = "blocked"
		}
		r, err := n.DeleteTuples(t.Context(), &pembav1.DeleteTuplesRequest{StoreId: id, User: user, Relation: relation, DryRun: true})
		must(t, err)
		if r.Plan.DeletesMayGrant != want {
			t.Errorf("the delete of %s may grant: %t, want %t", user, r.Plan.DeletesMayGrant, want)
		}
	}
}

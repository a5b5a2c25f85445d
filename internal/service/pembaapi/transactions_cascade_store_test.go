package pembaapi_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/cascademodel"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const treeTypes = `model
  schema 1.1
type user
type org
  relations
    define barred: [user]
type team
  relations
    define org: [org]
    define member: [user, team#member]
type doc
  relations
    define viewer: [user, user:*, team#member, user with flag]
`

// Each model has links and bans that the other lacks.
const (
	olderTree = `    define org: [org]
    define parent: [doc]
    define denied: [user]
    define view: viewer but not denied
`
	newerTree = `    define parent: [doc, org]
    define blocked: [user, team#member]
    define barred: blocked or barred from parent
    define view: viewer but not barred
`
	flagCondition = "condition flag(on: bool) {\n  on\n}\n"
)

// treeStore is an OpenFGA store whose documents belong to organizations and to each other.
type treeStore struct {
	*servertest.Stepper
	client fga.OpenFGAServiceClient
	stores pembav1.StoreServiceClient
	id     string
	models []string
}

func newTreeStore(s *servertest.Stepper, models ...string) *treeStore {
	tree := &treeStore{Stepper: s, client: fga.NewOpenFGAServiceClient(s.Conn), stores: pembav1.NewStoreServiceClient(s.Conn)}
	created, err := tree.client.CreateStore(s.Context(), &fga.CreateStoreRequest{Name: "tree"})
	s.Require(err)
	tree.id = created.Id
	for _, m := range models {
		tree.writeModel(m)
	}
	return tree
}

func (s *treeStore) writeModel(relations string) {
	m, err := fgafile.ParseModel("tree.fga", treeTypes+relations+flagCondition)
	s.Require(err)
	request := &fga.WriteAuthorizationModelRequest{StoreId: s.id, SchemaVersion: "1.1", TypeDefinitions: m.TypeDefinitions, Conditions: m.Conditions}
	written, err := s.client.WriteAuthorizationModel(s.Context(), request)
	s.Require(err)
	s.models = append(s.models, written.AuthorizationModelId)
}

// add writes tuples of the form "OBJECT RELATION USER [CONDITION]", each under a model that allows it.
func (s *treeStore) add(tuples ...string) {
	for _, text := range tuples {
		f := strings.Fields(text)
		key := &fga.TupleKey{Object: f[0], Relation: f[1], User: f[2]}
		if len(f) > 3 {
			key.Condition = &fga.RelationshipCondition{Name: f[3], Context: servertest.ToStruct(s, map[string]any{"on": true})}
		}
		writes := &fga.WriteRequestWrites{TupleKeys: []*fga.TupleKey{key}}
		var err error
		for _, m := range s.models {
			_, err = s.client.Write(s.Context(), &fga.WriteRequest{StoreId: s.id, AuthorizationModelId: m, Writes: writes})
			if err == nil {
				break
			}
		}
		s.Require(err)
	}
}

func (s *treeStore) remove(object, relation, user string) uint64 {
	keys := []*fga.TupleKeyWithoutCondition{{Object: object, Relation: relation, User: user}}
	_, err := s.client.Write(s.Context(), &fga.WriteRequest{StoreId: s.id, Deletes: &fga.WriteRequestDeletes{TupleKeys: keys}})
	s.Require(err)
	return uint64(s.Replica.Head())
}

// addChain adds documents below org:acme, each with a grant that a ban overrides in both models.
func (s *treeStore) addChain() {
	s.add("doc:1 parent org:acme", "doc:2 parent doc:1", "doc:3 parent doc:2", "doc:4 parent doc:3")
	for i := 1; i <= 4; i++ {
		s.add(fmt.Sprintf("doc:%d viewer user:eve", i), fmt.Sprintf("doc:%d blocked user:eve", i))
	}
}

func (s *treeStore) tuples() (all []string) {
	for request := (&fga.ReadRequest{StoreId: s.id}); ; {
		page, err := s.client.Read(s.Context(), request)
		s.Require(err)
		for _, t := range page.Tuples {
			text := strings.Join([]string{t.Key.Object, t.Key.Relation, t.Key.User, t.Key.Condition.GetName()}, " ")
			all = append(all, strings.TrimSpace(text))
		}
		request.ContinuationToken = page.ContinuationToken
		if page.ContinuationToken == "" {
			return slices.Sorted(slices.Values(all))
		}
	}
}

func (s *treeStore) expect(want ...string) {
	s.Helper()
	if got := s.tuples(); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		s.Fatalf("the store has %q, want %q", got, want)
	}
}

const journals = "pemba/cascades/"

func (s *treeStore) documents(prefix string) (n int) {
	snap, err := s.Replica.SnapshotAt(s.Replica.Head())
	s.Require(err)
	defer snap.Close()
	for _, err := range snap.Documents(s.Context(), prefix, "") {
		s.Require(err)
		n++
	}
	return n
}

func (s *treeStore) request() *pembav1.DeleteTuplesCascadeRequest {
	return &pembav1.DeleteTuplesCascadeRequest{StoreId: s.id, Object: "org:acme", Relations: []string{"doc#parent"}}
}

func (s *treeStore) cascade(ctx context.Context) (*pembav1.DeleteCascadeResponse, error) {
	return s.stores.DeleteTuplesCascade(ctx, s.request())
}

func (s *treeStore) undo(ctx context.Context, revision uint64) error {
	selection := &pembav1.UndoSelection{Revisions: []*pembav1.RevisionRange{{First: revision}}, Whole: true}
	return awaitUndo(pembav1.NewChangeServiceClient(s.Conn).Undo(ctx, &pembav1.UndoRequest{StoreId: s.id, Selection: selection}))
}

// changeAfter returns a revision that has changed the store since start, or 0.
func (s *treeStore) changeAfter(start store.Revision) uint64 {
	list, err := pembav1.NewChangeServiceClient(s.Conn).ListChanges(s.Context(), &pembav1.ListChangesRequest{StoreId: s.id, FromRevision: uint64(start + 1)})
	s.Require(err)
	if len(list.Changes) == 0 {
		return 0
	}
	return list.Changes[0].Revision
}

var treeUsers = []string{"user:eve", "user:auth0|b@example.com"}

// accessAt lists who may view what under each model. A suspended store grants nothing.
func (s *treeStore) accessAt(revision store.Revision) map[string]bool {
	access := map[string]bool{}
	ctx := metadata.AppendToOutgoingContext(s.Context(), "pemba-at", fmt.Sprint(revision))
	for i, m := range s.models {
		for _, user := range treeUsers {
			list, err := s.client.ListObjects(ctx, &fga.ListObjectsRequest{StoreId: s.id, AuthorizationModelId: m, Type: "doc", Relation: "view", User: user})
			if strings.Contains(fmt.Sprint(err), "suspended") {
				return nil
			}
			s.Require(err)
			for _, object := range list.Objects {
				access[fmt.Sprintf("%s on %s under model %d", user, object, i)] = true
			}
		}
	}
	return access
}

// grantsNothingExtra compares each revision since start with that one and the newest.
func (s *treeStore) grantsNothingExtra(start store.Revision) {
	s.Helper()
	end := s.Replica.Head()
	allowed := s.accessAt(end)
	if allowed == nil {
		s.Fatal("the store is still suspended")
	}
	maps.Copy(allowed, s.accessAt(start))
	for revision := start + 1; revision < end; revision++ {
		for access := range s.accessAt(revision) {
			if !allowed[access] {
				s.Fatalf("revision %d of %d to %d grants %s", revision, start, end, access)
			}
		}
	}
}

func randomTree(rng *rand.Rand) []string {
	pick := func(of ...string) string { return of[rng.IntN(len(of))] }
	doc := func() string { return "doc:" + pick("a|b", "x@y.z", "a/b=", `<"&\>`, "żółć", "1") }
	org := func() string { return pick("org:acme", "org:acme", "org:acme", "org:other") }
	team := func() string { return pick("team:a+b", "team:acme") }
	tuples := map[string]string{} // to its condition
	for range 30 {
		user := pick(treeUsers...)
		tuples[pick(
			doc()+" org "+org(), doc()+" parent "+pick(doc(), org()), team()+" org "+org(),
			doc()+" viewer "+pick(user, "user:*", team()+"#member"), doc()+" viewer "+user,
			doc()+" denied "+user, doc()+" blocked "+pick(user, team()+"#member"),
			pick(org()+" barred "+user, team()+" member "+user, "team:a+b member team:acme#member"),
		)] = pick("", " flag")
	}
	var all []string
	for _, text := range slices.Sorted(maps.Keys(tuples)) {
		if strings.Contains(text, " viewer user:") && !strings.HasSuffix(text, "*") {
			text += tuples[text]
		}
		all = append(all, text)
	}
	return all
}

// survivors is the reference. It also counts, by relation, the links that surviving objects lose.
func survivors(tuples, relations []string) (left []string, severed map[string]uint64) {
	object := func(text string) (o engine.Object) {
		text, _, _ = strings.Cut(text, "#")
		o.Type, o.ID, _ = strings.Cut(text, ":")
		return o
	}
	var all []engine.Relationship
	for _, text := range tuples {
		f := strings.Fields(text)
		all = append(all, engine.Relationship{Resource: object(f[0]), Relation: f[1], Subject: engine.Subject{Object: object(f[2])}})
	}
	deleted := cascademodel.Deleted(all, object("org:acme"), relations...)
	severed = map[string]uint64{}
	for i, r := range all {
		if !deleted(r) {
			left = append(left, tuples[i])
		} else if !deleted(engine.Relationship{Resource: r.Resource}) {
			severed[r.Resource.Type+"#"+r.Relation]++
		}
	}
	return left, severed
}

func TestStoreCascadeEqualsReference(t *testing.T) {
	seeds := 200
	if testing.Short() {
		seeds = 20
	}
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			s := newTreeStore(servertest.StartStepper(t, 8), olderTree, newerTree)
			tuples := randomTree(rng)
			s.add(tuples...)
			start := s.Replica.Head()
			request := s.request()
			request.Relations = []string{"doc#parent", "doc#org", "team#org"}[:1+rng.IntN(3)]
			left, severed := survivors(tuples, request.Relations)

			ctx := metadata.AppendToOutgoingContext(t.Context(), headers.AllowRemaining, "true") // the cascade omits random relations
			request.DryRun = true
			preview, err := s.stores.DeleteTuplesCascade(ctx, request)
			refused := false
			for range 2 { // it may need both headers
				switch servertest.PembaReason(err) {
				case "NO_SAFE_ORDER":
					ctx = metadata.AppendToOutgoingContext(ctx, headers.Suspend, "true")
				case "WOULD_GRANT":
					refused = true
					ctx = liftingBans(ctx)
				}
				preview, err = s.stores.DeleteTuplesCascade(ctx, request)
			}
			s.Require(err)
			listed := map[string]uint64{}
			for _, links := range preview.Plan.Severed {
				listed[links.Relation] = links.Relationships
			}
			if s.Replica.Head() != start || int(preview.Plan.Relationships) != len(tuples)-len(left) || !maps.Equal(listed, severed) {
				t.Fatalf("the dry run has written, or does not leave %q and sever %v: %v", left, severed, preview)
			}

			request.DryRun = false
			request.ExpectedDigest = preview.Plan.Change.Digest
			done, err := s.stores.DeleteTuplesCascade(interrupted(ctx, s.Stepper, 1+rng.IntN(12)), request)
			s.Countdown.Store(0)
			if err != nil {
				s.Fails(err, codes.Canceled, "")
				request.ExpectedDigest = ""
				done, err = s.stores.DeleteTuplesCascade(ctx, request)
				s.Require(err)
			}
			s.expect(left...)
			s.grantsNothingExtra(start)
			if s.documents(journals) > 0 {
				t.Fatal("the journal remains")
			}

			before := s.accessAt(start)
			gained := s.accessAt(s.Replica.Head())
			maps.DeleteFunc(gained, func(access string, _ bool) bool { return before[access] })
			if gives := len(gained) > 0; gives != refused || gives != preview.Plan.Change.DeletesMayGrant {
				t.Errorf("it gives %v, but refused is %t, and deletes_may_grant %t", gained, refused, preview.Plan.Change.DeletesMayGrant)
			}

			revision := slices.Max(append(done.Plan.EarlierRevisions, done.Revision))
			if revision == 0 { // the interrupted call had already removed its journal
				revision = s.changeAfter(start)
			}
			if revision != 0 {
				s.Require(s.undo(metadata.AppendToOutgoingContext(t.Context(), headers.Unordered, "true"), revision))
			}
			s.expect(tuples...)
		})
	}
}

func startChain(t *testing.T, models ...string) *treeStore {
	s := newTreeStore(servertest.StartStepper(t, 8), models...)
	s.addChain()
	return s
}

func TestStoreCascadeStaysInItsStore(t *testing.T) {
	s := startChain(t, newerTree)
	other := newTreeStore(s.Stepper, newerTree)
	other.addChain()
	want := other.tuples()
	s.WriteSchema("definition org {} definition doc { relation parent: org }")
	s.Write("doc:1#parent@org:acme")
	ctx := keyed(t.Context(), "once")
	_, err := s.cascade(ctx)
	s.Require(err)
	s.expect()

	s.add("doc:1 parent org:acme")
	_, err = s.cascade(ctx)
	s.Require(err)
	s.expect("doc:1 parent org:acme")
	if _, err := other.cascade(ctx); err == nil {
		t.Error("a cascade in another store reports success under the same key")
	}
	_, err = s.stores.DeleteTuplesCascade(t.Context(), &pembav1.DeleteTuplesCascadeRequest{Object: "org:acme", Relations: []string{"doc#parent"}})
	s.Fails(err, codes.InvalidArgument, "store_id is missing")
	other.expect(want...)
	if len(storedAtHead(s.Stepper)) != 1 {
		t.Error("the main schema has lost its relationship")
	}
}

func TestStoreCascadeIsOrderedForANewModel(t *testing.T) {
	s := startChain(t, strings.Replace(newerTree, " but not barred", "", 1))
	var start store.Revision
	beforeTransaction(s.Stepper, 2, func(context.Context) { // after the journal
		s.writeModel(newerTree)
		start = s.Replica.Head()
	})
	_, err := s.cascade(t.Context())
	s.Require(err)
	s.expect()
	s.grantsNothingExtra(start)
}

// Only the older model has the ban that the late grant needs.
func TestStoreCascadeDeletesLateGrantsBeforeBans(t *testing.T) {
	for _, late := range []string{"doc:1 viewer " + treeUsers[1], "doc:late parent doc:3"} {
		s := startChain(t, olderTree, newerTree)
		s.add("doc:1 denied " + treeUsers[1])
		var start store.Revision
		beforeTransaction(s.Stepper, 2, func(context.Context) {
			s.add(late)
			start = s.Replica.Head()
		})
		_, err := s.cascade(t.Context())
		s.Require(err)
		s.expect()
		s.grantsNothingExtra(start)
	}
}

func TestStoreCascadeForgetsWhatWasMovedAfterItsUndo(t *testing.T) {
	s := startChain(t, newerTree)
	_, err := s.cascade(interrupted(t.Context(), s.Stepper, 6))
	s.Fails(err, codes.Canceled, "")
	s.Require(s.undo(t.Context(), uint64(s.Replica.Head())))
	s.remove("doc:4", "parent", "doc:3")
	_, err = s.cascade(t.Context())
	s.Require(err)
	s.expect("doc:4 blocked user:eve", "doc:4 viewer user:eve")
}

func TestStoreCascadeCoversItsObjects(t *testing.T) {
	s := startChain(t, newerTree)
	mistake := s.remove("doc:4", "viewer", "user:eve")
	_, err := s.cascade(t.Context())
	s.Require(err)
	s.Require(s.undo(t.Context(), mistake))
	s.expect()
}

func TestStoreCascadeDeletesWhatNoModelAllows(t *testing.T) {
	s := startChain(t, newerTree)
	changes := []*pembav1.TupleChange{
		{Tuple: &pembav1.Tuple{Object: "doc:2", Relation: "editor", User: "user:eve"}},
		{Tuple: &pembav1.Tuple{Object: "page:1", Relation: "source", User: "doc:2#editor"}},
	}
	_, err := s.stores.ImportChanges(t.Context(), &pembav1.ImportChangesRequest{StoreId: s.id, Changes: changes})
	s.Require(err)
	done, err := s.cascade(t.Context())
	s.Require(err)
	s.expect()
	if done.Deleted != 14 {
		t.Errorf("deleted %d tuples, want 14", done.Deleted)
	}
}

func TestStoreCascadeAndSuspensions(t *testing.T) {
	s := newTreeStore(servertest.StartStepper(t, 2), newerTree)
	s.add("doc:1 viewer team:x#member", "doc:1 blocked team:y#member", "doc:2 viewer team:y#member", "doc:2 blocked team:x#member")
	for _, team := range []string{"team:a", "team:b"} { // their memberships both grant and exclude
		s.add(team+" org org:acme", team+" member user:eve", "team:x member "+team+"#member", "team:y member "+team+"#member")
	}
	request := s.request()
	request.Relations = []string{"team#org"}
	start := s.Replica.Head()
	_, err := s.stores.DeleteTuplesCascade(t.Context(), request)
	s.Fails(err, codes.FailedPrecondition, "--suspend")
	request.DryRun = true
	_, err = s.stores.DeleteTuplesCascade(t.Context(), request)
	s.Fails(err, codes.FailedPrecondition, "--suspend")
	suspending := metadata.AppendToOutgoingContext(t.Context(), headers.Suspend, "true")
	_, err = s.stores.DeleteTuplesCascade(suspending, request)
	s.Require(err)
	if s.Replica.Head() != start {
		t.Fatal("the refused cascade or a dry run has written")
	}

	request.DryRun = false
	_, err = s.stores.DeleteTuplesCascade(interrupted(suspending, s.Stepper, 4), request)
	s.Fails(err, codes.Canceled, "")
	_, err = s.cascade(suspending)
	s.Fails(err, codes.Unavailable, "delete of org:acme through team#org")
	_, err = s.stores.DeleteTuplesCascade(suspending, request)
	s.Require(err)
	s.grantsNothingExtra(start)

	_, err = s.stores.ImportChanges(t.Context(), &pembav1.ImportChangesRequest{StoreId: s.id, State: &pembav1.ImportState{Suspended: "loading"}})
	s.Require(err)
	_, err = s.cascade(t.Context())
	s.Fails(err, codes.Unavailable, "pemba import openfga")
}

func TestStoreCascadeInACopyOfOpenFGA(t *testing.T) {
	s := startChain(t, newerTree)
	markCopy := func(staleAt time.Time) {
		state := &pembav1.ImportState{StaleAt: timestamppb.New(staleAt)}
		_, err := s.stores.ImportChanges(t.Context(), &pembav1.ImportChangesRequest{StoreId: s.id, MarkMirror: true, State: state})
		s.Require(err)
	}
	isMirror := func() bool {
		described, err := s.stores.DescribeStore(t.Context(), &pembav1.DescribeStoreRequest{StoreId: s.id})
		s.Require(err)
		return described.Mirror
	}

	markCopy(time.Unix(1, 0))
	start := s.Replica.Head()
	_, err := s.cascade(t.Context())
	s.Fails(err, codes.Unavailable, "has been stale")
	if s.Replica.Head() != start || !isMirror() {
		t.Fatal("the refused cascade has written")
	}

	markCopy(time.Now().Add(time.Hour))
	_, err = s.cascade(keyed(t.Context(), "once"))
	s.Require(err)
	s.expect()
	if isMirror() {
		t.Error("the store is still a mirror, so an import could restore the deleted tuples")
	}
}

func TestStoreCascadeJournalIsRemovedWithTheStore(t *testing.T) {
	for _, stop := range []int{1, 4} { // before the journal, and after it
		s := newTreeStore(servertest.StartStepper(t, 8), newerTree)
		for i := range 50 { // JSON needs six bytes for each character, so these exceed one page
			s.add(fmt.Sprintf("doc:%s%d parent org:acme", strings.Repeat("<", 240), i))
		}
		beforeTransaction(s.Stepper, stop, func(context.Context) {
			_, err := s.client.DeleteStore(t.Context(), &fga.DeleteStoreRequest{StoreId: s.id})
			s.Require(err)
			testenv.Eventually(t, "the store's data is removed", func() bool { return s.documents("fga/") == 0 })
		})
		_, err := s.cascade(t.Context())
		s.Fails(err, codes.NotFound, "Store ID not found")
		if n := s.documents(journals); n > 0 {
			t.Errorf("stopped before transaction %d, the journal keeps %d pages", stop, n)
		}
	}
}

package e2e

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const sourcedModel = `type user
type doc
  relations
    define blocked: [user, user with level]
    define viewer: [user, user:*]
    define owner: [user]
    define view: viewer but not blocked
condition level(n: int) { n > 0 }`

const ownedByApp = `owned by source "app"`

// feed is the connector's side of the source app.
type feed struct {
	*node
	t       *testing.T
	storeID string
	version uint64
	owns    []string
	fields  string // further ones of its document
}

func (n *node) claim(t *testing.T, storeID string, owns ...string) *feed {
	t.Helper()
	f := &feed{node: n, t: t, storeID: storeID, owns: owns}
	must(t, f.round(nil))
	return f
}

func (f *feed) document() *pembav1.DocumentUpdate {
	fields := fmt.Sprintf(`"id": "1", "store": %q, "owns": ["%s"]%s`, f.storeID, strings.Join(f.owns, `", "`), f.fields)
	return servertest.SourceRequest(f.t, "app", f.version, fields).DocumentUpdates[0]
}

// updates touches tuples, or deletes those that begin with "-".
func (f *feed) updates(tuples []string) (all []*v1.RelationshipUpdate) {
	object := func(text string) *v1.ObjectReference {
		typeName, id, _ := strings.Cut(text, ":")
		return &v1.ObjectReference{ObjectType: typeName, ObjectId: id}
	}
	for _, text := range tuples {
		c := change(f.t, text)
		user, relation, _ := strings.Cut(c.Tuple.User, "#")
		u := &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: &v1.Relationship{
			Resource: object(c.Tuple.Object), Relation: c.Tuple.Relation, Subject: &v1.SubjectReference{Object: object(user), OptionalRelation: relation},
		}}
		if c.Delete {
			u.Operation = v1.RelationshipUpdate_OPERATION_DELETE
		}
		if c.Tuple.Condition != "" {
			u.Relationship.OptionalCaveat = &v1.ContextualizedCaveat{CaveatName: c.Tuple.Condition, Context: c.Tuple.Context}
		}
		all = append(all, u)
	}
	return all
}

func (f *feed) round(deletes []*v1.RelationshipFilter, tuples ...string) error {
	r, err := f.WriteSourceRound(f.t.Context(), &pembav1.WriteSourceRoundRequest{StoreId: f.storeID, Document: f.document(), Deletes: deletes, Updates: f.updates(tuples)})
	if err == nil {
		f.version = r.DocumentVersion
	}
	return err
}

func (f *feed) bulk(ctx context.Context, batch uint32, tuples ...string) error {
	stream, err := f.WriteSourceBulk(ctx)
	must(f.t, err)
	for _, r := range []*pembav1.WriteBulkRequest{{Options: &pembav1.WriteBulkOptions{Progress: f.document(), BatchSize: batch}}, {Updates: f.updates(tuples)}} {
		_ = stream.Send(&pembav1.WriteSourceBulkRequest{StoreId: f.storeID, Request: r}) // Recv has the error
	}
	must(f.t, stream.CloseSend())
	for {
		r, err := stream.Recv()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		f.version = max(f.version, r.Revision)
	}
}

func (f *feed) release() {
	f.t.Helper()
	remove := &pembav1.DocumentUpdate{Operation: pembav1.DocumentUpdate_OPERATION_DELETE, Key: "pemba-source/app", IfVersion: &f.version}
	_, err := pembav1.NewTransactionServiceClient(f.conn).WriteTransaction(f.t.Context(), &pembav1.WriteTransactionRequest{DocumentUpdates: []*pembav1.DocumentUpdate{remove}})
	must(f.t, err)
}

// changes returns the store's whole log, with "-" before a delete.
func (f *feed) changes() (all []string) {
	r, err := f.ReadChanges(f.t.Context(), &fga.ReadChangesRequest{StoreId: f.storeID, PageSize: wrapperspb.Int32(100)})
	must(f.t, err)
	for _, c := range r.Changes {
		text := teamTupleText(c.TupleKey)
		if c.Operation == fga.TupleOperation_TUPLE_OPERATION_DELETE {
			text = "-" + text
		}
		all = append(all, text)
	}
	return all
}

func (n *node) writeOne(t *testing.T, storeID, text string) error {
	_, err := n.Write(t.Context(), &fga.WriteRequest{StoreId: storeID, Writes: &fga.WriteRequestWrites{TupleKeys: []*fga.TupleKey{tuple(t, text)}}})
	return err
}

func wantText(t *testing.T, what string, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), "~") {
		t.Errorf("%s: got %v, want %q without stored names", what, err, text)
	}
}

func TestSourceIsTheOnlyWriter(t *testing.T) {
	ctx := t.Context()
	n := start(t, server.Config{})
	id := n.newStore(t, sourcedModel, "doc:a#owner@user:ana")
	other := n.newStore(t, sourcedModel)
	beforeSource := uint64(n.replica.Head())
	must(t, n.writeOne(t, id, "doc:a#viewer@user:ana"))
	undo := n.since(beforeSource)
	f := n.claim(t, id, "doc#viewer@user", "doc#blocked@user")
	const owned = "doc:b#viewer@user:bo"
	head := n.replica.Head()

	refusals := map[string]error{"write": n.writeOne(t, id, owned), "import": n.writeTuples(ctx, t, id, "", apart("doc:a#owner@user:x", "doc:a#owner@user:u%d", owned))}
	_, refusals["lenient delete"] = n.Write(ctx, &fga.WriteRequest{StoreId: id, Deletes: &fga.WriteRequestDeletes{
		OnMissing: "ignore", TupleKeys: []*fga.TupleKeyWithoutCondition{{Object: "doc:b", Relation: "viewer", User: "user:bo"}},
	}})
	_, refusals["import of changes"] = n.ImportChanges(ctx, &pembav1.ImportChangesRequest{StoreId: id, Changes: []*pembav1.TupleChange{change(t, owned)}})
	_, refusals["plan of an undo"] = pembav1.NewChangeServiceClient(n.conn).PlanUndo(ctx, &pembav1.PlanUndoRequest{StoreId: id, Selection: undo})
	for _, dryRun := range []bool{false, true} {
		_, refusals[fmt.Sprint("delete ", dryRun)] = n.DeleteTuples(ctx, &pembav1.DeleteTuplesRequest{StoreId: id, Object: "doc:a", DryRun: dryRun})
		for _, list := range [][]string{nil, {"doc:a#viewer@user:ana"}} {
			r := replaceRequest(t, id, list, &pembav1.TupleFilter{Object: new("doc:a")})
			r.DryRun = dryRun
			_, refusals[fmt.Sprint("replacement ", dryRun, list)] = n.ReplaceTuples(ctx, r)
		}
	}
	for name, err := range refusals {
		wantText(t, name, err, "doc#viewer@user is "+ownedByApp)
	}
	wantText(t, "a round beyond its rules", f.round(nil, "doc:a#owner@user:bo"), "doc#owner@user, which source \"app\" does not own")
	if n.replica.Head() != head {
		t.Errorf("the refused calls wrote revisions %d to %d", head+1, n.replica.Head())
	}

	must(t, n.writeOne(t, id, "doc:b#viewer@user:*"))
	must(t, n.writeOne(t, other, owned))
	_, err := n.ReplaceTuples(ctx, replaceRequest(t, id, []string{"doc:a#owner@user:bo"}, &pembav1.TupleFilter{Object: new("doc:a"), Relation: new("owner")}))
	must(t, err)
	if _, err := v1.NewSchemaServiceClient(n.conn).ReadSchema(ctx, &v1.ReadSchemaRequest{}); err == nil {
		t.Error("the claim has written a main schema")
	}
	_, err = v1.NewSchemaServiceClient(n.conn).WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: "definition user {}"})
	must(t, err)
	f.release()
	must(t, n.writeOne(t, id, owned))
}

func TestLargeDeleteOfOwnedTuplesWritesNothing(t *testing.T) {
	n := start(t, server.Config{})
	id := n.newStore(t, sourcedModel, apart("doc:a#owner@user:ana", "doc:a#owner@user:u%d", "doc:a#blocked@user:ana")...)
	n.claim(t, id, "doc#blocked@user")
	head := n.replica.Head()
	_, err := n.DeleteTuples(t.Context(), &pembav1.DeleteTuplesRequest{StoreId: id, Object: "doc:a"})
	wantText(t, "the delete", err, ownedByApp)
	if n.replica.Head() != head {
		t.Error("the delete has stopped halfway")
	}
}

func TestCascadeOfOwnedTuplesWritesNothing(t *testing.T) {
	const model = `type user
type folder
type doc
  relations
    define parent: [folder]
    define owner: [user]
    define viewer: [user]`
	n := start(t, server.Config{})
	tuples := apart("doc:a#parent@folder:shared", "doc:a#owner@user:u%d", "doc:a#viewer@user:ana")
	id := n.newStore(t, model, append(tuples, "doc:b#parent@folder:private")...)
	n.claim(t, id, "doc#viewer@user")
	cascade := func(folder string, dryRun bool) error {
		_, err := n.DeleteTuplesCascade(t.Context(), &pembav1.DeleteTuplesCascadeRequest{StoreId: id, Object: folder, Relations: []string{"doc#parent"}, DryRun: dryRun})
		return err
	}
	head := n.replica.Head()
	wantText(t, "the plan", cascade("folder:shared", true), ownedByApp)
	wantText(t, "the cascade", cascade("folder:shared", false), ownedByApp)
	wantText(t, "the advice", cascade("folder:shared", false), "the grants that the application wrote before these rows")
	if n.replica.Head() != head {
		t.Error("the cascade has stopped halfway")
	}
	must(t, cascade("folder:private", false))
}

func TestCascadeNeedsCurrentLinks(t *testing.T) {
	const model = `type folder
type doc
  relations
    define parent: [folder]
    define shelf: [folder]`
	n := start(t, server.Config{})
	id := n.newStore(t, model, "doc:a#parent@folder:old")
	f := n.claim(t, id, "doc#shelf@folder")
	f.fields = `, "max_staleness": 3600000000000, "created": "2020-01-01T00:00:00Z"`
	must(t, f.round(nil))
	cascade := func(relations ...string) error {
		_, err := n.DeleteTuplesCascade(t.Context(), &pembav1.DeleteTuplesCascadeRequest{StoreId: id, Object: "folder:old", Relations: relations})
		return err
	}
	wantText(t, "through the source's links", cascade("doc#parent", "doc#shelf"), `source "app" is stale`)
	must(t, cascade("doc#parent"))
}

// A write that was admitted before a claim must not be applied after it.
func TestClaimOvertakesWrites(t *testing.T) {
	n := start(t, server.Config{})
	for range 5 {
		id := n.newStore(t, sourcedModel)
		created := n.replica.Head()
		var writers sync.WaitGroup
		for w := range 16 {
			writers.Go(func() {
				var err error
				for i := 0; err == nil; i++ {
					err = n.writeOne(t, id, fmt.Sprintf("doc:%d#viewer@user:%d", w, i))
				}
				wantText(t, "the last write", err, ownedByApp)
			})
		}
		testenv.Eventually(t, "the writers have begun", func() bool { return n.replica.Head() > created+50 })
		f := n.claim(t, id, "doc#viewer@user")
		writers.Wait()
		snap, err := n.replica.SnapshotAt(n.replica.Head())
		must(t, err)
		for record, err := range snap.Changes(t.Context(), store.Revision(f.version)) {
			if err != nil || len(record.Tuples) > 0 {
				t.Errorf("after the claim: %+v, %v", record, err)
			}
		}
		snap.Close()
		f.release()
	}
}

func TestRoundsWriteOnlyDifferences(t *testing.T) {
	n := start(t, server.Config{})
	f := n.claim(t, n.newStore(t, sourcedModel, "doc:a#viewer@user:*"), "doc#viewer@user", "doc#blocked@user")
	viewers := []*v1.RelationshipFilter{{ResourceType: "doc", OptionalResourceId: "a", OptionalRelation: "viewer", OptionalSubjectFilter: &v1.SubjectFilter{
		SubjectType: "user", OptionalRelation: &v1.SubjectFilter_RelationFilter{},
	}}}
	const ana, bo, low, high = "doc:a#viewer@user:ana@x.org", "doc:a#viewer@user:bo", `doc:a#blocked@user:bo?level{"n":0}`, `doc:a#blocked@user:bo?level{"n":1}`
	must(t, f.round(viewers, ana, bo, low))
	must(t, f.round(viewers, ana, bo, low))
	must(t, f.round(nil))
	must(t, f.round(viewers, ana, high))
	must(t, f.bulk(t.Context(), 0, ana, "-"+bo, low))
	const unblocked = "-doc:a#blocked@user:bo"
	want := []string{"doc:a#viewer@user:*", ana, bo, low, "-" + bo, unblocked, high, unblocked, low}
	if got := f.changes(); !slices.Equal(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
	wantText(t, "an invalid tuple", f.round(nil, ana+"?level"), "Invalid tuple")

	f.version--
	wantText(t, "a displaced round", f.round(nil, bo), "pemba-source/app")
	wantText(t, "a displaced large round", f.bulk(t.Context(), 0, bo), "pemba-source/app")
	foreign := f.document()
	foreign.Key = "fga/stores/" + f.storeID
	_, err := n.WriteSourceRound(t.Context(), &pembav1.WriteSourceRoundRequest{StoreId: f.storeID, Document: foreign, Updates: f.updates([]string{"doc:a#owner@user:x"})})
	wantText(t, "another document", err, "not the document of a source")
}

func TestLargeRoundsGrantNothingExtra(t *testing.T) {
	n := startLimited(t, "", 500, server.Config{})
	id := n.newStore(t, viewModel+"viewer but not blocked", "doc:a#viewer@group:z#member", "doc:a#blocked@group:a#member", "doc:b#blocked@group:z#member")
	described, err := n.DescribeStore(t.Context(), &pembav1.DescribeStoreRequest{StoreId: id})
	must(t, err)
	_, err = n.writeModel(t.Context(), id, parseModel(t, viewModel+"viewer"))
	must(t, err)
	f := n.claim(t, id, "doc#viewer@user", "doc#blocked@user", "group#member@user", "group#member@group#member")
	from := n.replica.Head()
	must(t, f.bulk(t.Context(), 1, "doc:a#viewer@user:zoe", "doc:a#blocked@user:zoe"))
	must(t, f.bulk(t.Context(), 1, "-doc:a#blocked@user:zoe", "-doc:a#viewer@user:zoe"))

	members := apart("group:z#member@user:zoe", "group:z#member@group:m%d#member", "group:a#member@user:zoe")
	if err := f.bulk(t.Context(), 0, members...); !refusesOrder(err) {
		t.Fatalf("want a refusal of the order, got %v", err)
	}
	must(t, f.bulk(metadata.AppendToOutgoingContext(t.Context(), headers.Suspend, "true"), 0, members...))
	n.neverAllowed(t, id, described.ModelId, from)
}

func TestSourceKeepsItsStoreAndKinds(t *testing.T) {
	ctx := t.Context()
	n := start(t, server.Config{})
	id := n.newStore(t, sourcedModel)
	f := n.claim(t, id, "doc#blocked@user")
	must(t, f.round(nil, `doc:a#blocked@user:bo?level{"n":1}`))
	for allowed, want := range map[string]string{
		"[user:*]":          "the model removes doc#blocked@user, which is " + ownedByApp,
		"[user]":            "the model would ignore the tuple 'doc:a#blocked@user:bo'",
		"[user with level]": "",
	} {
		m := parseModel(t, strings.Replace(sourcedModel, "[user, user with level]", allowed, 1))
		_, err := n.writeModel(ctx, id, m)
		if want == "" {
			if refusal := n.planRefusal(t, id, m); refusal != "" {
				t.Errorf("the plan of %s has the refusal %q", allowed, refusal)
			}
			must(t, err)
			continue
		}
		wantText(t, allowed, err, want)
		if refusal := n.planRefusal(t, id, m); !strings.Contains(refusal, want) {
			t.Errorf("the plan of %s has the refusal %q, want %q", allowed, refusal, want)
		}
		m.Id = "7ZZZZZZZZZZZZZZZZZZZZZZZZZ"
		encoded, err := proto.Marshal(m)
		must(t, err)
		_, err = n.ImportChanges(ctx, &pembav1.ImportChangesRequest{StoreId: id, Models: [][]byte{encoded}})
		wantText(t, "an import of "+allowed, err, want)
	}
	wantText(t, "a file with a model", n.writeTuples(ctx, t, id, "viewer", nil), "the model would ignore the tuple")
	_, err := n.DeleteStore(ctx, &fga.DeleteStoreRequest{StoreId: id})
	wantText(t, "the delete", err, "pemba source remove app")

	moved := *f
	moved.storeID = n.newStore(t, sourcedModel)
	wantText(t, "another store", moved.round(nil), "remove it first")
	unknown := *f
	unknown.owns = []string{"doc#view@user"}
	wantText(t, "a computed relation", unknown.round(nil), "the newest model does not allow doc#view@user")

	f.release()
	_, err = n.DeleteStore(ctx, &fga.DeleteStoreRequest{StoreId: id})
	must(t, err)
}

func TestStaleSourceFailsOnlyItsChecks(t *testing.T) {
	n := start(t, server.Config{})
	id := n.newStore(t, sourcedModel, "doc:a#viewer@user:ana", "doc:a#owner@user:ana")
	other := n.newStore(t, sourcedModel, "doc:a#viewer@user:ana")
	follow := []*pembav1.FollowedPermission{{ResourceType: "doc", Permission: "view", SubjectType: "user", Wildcards: true}}
	_, err := n.sets().WriteFollowed(t.Context(), &pembav1.WriteFollowedRequest{StoreId: id, Follow: follow})
	must(t, err)
	f := n.claim(t, id, "doc#blocked@user")
	f.fields = `, "max_staleness": 3600000000000, "created": "2020-01-01T00:00:00Z"`
	must(t, f.round(nil))

	const stale = `source \"app\" is stale`
	calls := map[string]string{
		"/check":                 `{"tuple_key": {"object": "doc:a", "relation": "R", "user": "user:ana"}}`,
		"/expand":                `{"tuple_key": {"object": "doc:a", "relation": "R"}}`,
		"/list-objects":          `{"type": "doc", "relation": "R", "user": "user:ana"}`,
		"/streamed-list-objects": `{"type": "doc", "relation": "R", "user": "user:ana"}`,
		"/list-users":            `{"object": {"type": "doc", "id": "a"}, "relation": "R", "user_filters": [{"type": "user"}]}`,
		"/access/v1/evaluation":  `{"subject": {"type": "user", "id": "ana"}, "action": {"name": "R"}, "resource": {"type": "doc", "id": "a"}}`,
	}
	for path, body := range calls {
		ask := func(storeID, relation string, headers ...string) (int, string) {
			resp, text := n.request(t, "POST", "/stores/"+storeID+path, strings.Replace(body, "R", relation, 1), append(headers, "Content-Type", "application/json")...)
			return resp.StatusCode, text
		}
		for _, headers := range [][]string{nil, {"Pemba-At", fmt.Sprint(f.version)}} {
			if code, text := ask(id, "view", headers...); !strings.Contains(text, stale) {
				t.Errorf("%s %v: %d %s", path, headers, code, text)
			}
		}
		for storeID, relation := range map[string]string{id: "owner", other: "view"} {
			if code, text := ask(storeID, relation); code != 200 || strings.Contains(text, "stale") {
				t.Errorf("%s of %s: %d %s", path, relation, code, text)
			}
		}
	}
	batch, err := n.BatchCheck(t.Context(), &fga.BatchCheckRequest{StoreId: id, Checks: []*fga.BatchCheckItem{
		{CorrelationId: "view", TupleKey: checkKey(t, "doc:a#view@user:ana")}, {CorrelationId: "owner", TupleKey: checkKey(t, "doc:a#owner@user:ana")},
	}})
	if err != nil || batch.Result["view"].GetError() == nil || !batch.Result["owner"].GetAllowed() {
		t.Errorf("the batch: %v, %v", batch, err)
	}
	_, _, err = n.listRows(t.Context(), id)
	wantText(t, "permission sets", err, "is stale")
	followed, err := n.sets().ReadFollowed(t.Context(), &pembav1.ReadFollowedRequest{StoreId: id, UpstreamOf: follow})
	if err != nil || followed.GetUpstream().GetName() != `source "app"` {
		t.Errorf("the upstream of permission sets: %v, %v", followed, err)
	}

	f.fields = fmt.Sprintf(`, "max_staleness": 3600000000000, "created": %q`, time.Now().Format(time.RFC3339))
	must(t, f.round(nil))
	n.wantHTTP(t, 200, "true", "/stores/"+id+"/check", strings.Replace(calls["/check"], "R", "view", 1))
}

func TestCheckWaitsForTheSource(t *testing.T) {
	n := start(t, server.Config{})
	for _, consistency := range []fga.ConsistencyPreference{fga.ConsistencyPreference_UNSPECIFIED, fga.ConsistencyPreference_HIGHER_CONSISTENCY} {
		f := n.claim(t, n.newStore(t, sourcedModel, "doc:a#viewer@user:ana"), "doc#blocked@user")
		check := func(ctx context.Context) (*fga.CheckResponse, error) {
			ctx = metadata.AppendToOutgoingContext(ctx, "pemba-at-least", servertest.ReachedToken)
			return n.Check(ctx, &fga.CheckRequest{StoreId: f.storeID, Consistency: consistency, TupleKey: checkKey(t, "doc:a#view@user:ana")})
		}
		impatient, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		early, err := check(impatient)
		cancel()
		if err == nil {
			t.Errorf("%v: the check did not wait: %v", consistency, early)
		}
		f.fields = servertest.ReachedPosition
		must(t, f.round(nil, "doc:a#blocked@user:ana"))
		if r, err := check(t.Context()); err != nil || r.Allowed {
			t.Errorf("%v: got %v, %v", consistency, r, err)
		}
		f.release()
	}
}

// bearer is the token of a key.
type bearer string

func (b bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(b)}, nil
}

func (bearer) RequireTransportSecurity() bool { return false }

func TestStoreSourcesKeepToTheirScope(t *testing.T) {
	s := servertest.StartScopeServer(t, nil)
	root := s.Dial(grpc.WithPerRPCCredentials(bearer("root")))
	n := &node{OpenFGAServiceClient: fga.NewOpenFGAServiceClient(root), StoreServiceClient: pembav1.NewStoreServiceClient(root)}
	id := n.newStore(t, sourcedModel)
	s.SetKeys(t, "own stores="+id+" documents=pemba-source/app", "stranger stores="+n.newStore(t, "")+" documents=pemba-source/app", "plain stores="+id)
	as := func(key string, version uint64) *feed {
		conn := s.Dial(grpc.WithPerRPCCredentials(bearer(key)))
		n := &node{StoreServiceClient: pembav1.NewStoreServiceClient(conn), conn: conn}
		return &feed{node: n, t: t, storeID: id, owns: []string{"doc#viewer@user"}, version: version}
	}
	own := as("own", 0)
	must(t, own.round(nil))
	must(t, own.round(nil, "doc:a#viewer@user:ana"))
	must(t, own.bulk(t.Context(), 0, "doc:a#viewer@user:bo"))
	for _, key := range []string{"stranger", "plain"} {
		f := as(key, own.version)
		wantText(t, key, f.round(nil), "may not access")
		wantText(t, key, f.bulk(t.Context(), 0, "doc:a#viewer@user:cy"), "may not access")
		_, err := pembav1.NewTransactionServiceClient(f.conn).WriteTransaction(t.Context(), &pembav1.WriteTransactionRequest{DocumentUpdates: []*pembav1.DocumentUpdate{f.document()}})
		wantText(t, key+" confirming a position", err, "may not access")
	}
	own.release()
}

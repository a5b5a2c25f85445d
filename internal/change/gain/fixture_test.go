package gain_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const tenantSchema = `
caveat by_day(day bool) { day }
caveat abroad(away bool) { away }
definition user {}
definition org {
	relation member: user
	relation banned: user | team#member
	permission access = member - banned
}
definition team {
	relation org: org
	relation member: user | team#member
}
definition folder {
	relation org: org
	relation parent: folder
	relation viewer: user | user:* | team#member | user with by_day
	relation banned: user | user:* | team#member | user with abroad
	// pemba:ban
	permission blocked = banned + parent->blocked + org->banned
	permission view = (viewer + org->access + parent->view) - blocked
}`

// tenantModel is tenantSchema for a store.
const tenantModel = `model
  schema 1.1
type user
type org
  relations
    define member: [user]
    define banned: [user, team#member]
    define access: member but not banned
type team
  relations
    define org: [org]
    define member: [user, team#member]
type folder
  relations
    define org: [org]
    define parent: [folder]
    define viewer: [user, user:*, team#member, user with by_day]
    define banned: [user, user:*, team#member, user with abroad]
    define blocked: banned or blocked from parent or banned from org
    define view: (viewer or access from org or view from parent) but not blocked
condition by_day(day: bool) {
  day
}
condition abroad(away: bool) {
  away
}
`

var tenantRelations = []string{"team#org", "folder#org", "folder#parent"}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// mainSchema is a server with tenantSchema. It has relationships in their text form.
type mainSchema struct {
	*servertest.Harness
	client pembav1.TransactionServiceClient
}

func startMain(t *testing.T, change func(*server.Config), relationships ...string) *mainSchema {
	return newMain(servertest.Start(t, change), relationships...)
}

func newMain(h *servertest.Harness, relationships ...string) *mainSchema {
	h.WriteSchema(tenantSchema)
	h.Write(relationships...)
	return &mainSchema{h, pembav1.NewTransactionServiceClient(h.Conn)}
}

func (s *mainSchema) stored() []string {
	snap, err := s.Replica.Snapshot(s.Context(), replica.Consistency{Mode: replica.FullyConsistent})
	must(s, err)
	defer snap.Close()
	return s.storedAt(snap.Revision())
}

func (s *mainSchema) storedAt(rev store.Revision) (all []string) {
	snap, err := s.Replica.SnapshotAt(rev)
	must(s, err)
	defer snap.Close()
	for r, err := range snap.Relationships(s.Context(), store.Filter{}, nil) {
		must(s, err)
		all = append(all, r.String())
	}
	slices.Sort(all)
	return all
}

func (s *mainSchema) add(relationships []string) { s.Write(relationships...) }

func (s *mainSchema) drop(relationships []string) {
	if len(relationships) == 0 {
		return
	}
	request := &v1.WriteRelationshipsRequest{}
	for _, text := range relationships {
		request.Updates = append(request.Updates, &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_DELETE, Relationship: servertest.Relationship(s, text)})
	}
	_, err := s.Permissions.WriteRelationships(s.Context(), request)
	must(s, err)
}

// expect requires exactly these relationships.
func (s *mainSchema) expect(want ...string) {
	s.Helper()
	if got := s.stored(); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		s.Fatalf("the server has %q, want %q", got, want)
	}
}

// fails requires an error with a reason and some texts.
func fails(t testing.TB, err error, reason string, texts ...string) {
	t.Helper()
	if servertest.PembaReason(err) != reason {
		t.Fatalf("got %v, want %s", err, reason)
	}
	printed := servertest.PrintError(t, err) // with its metadata
	for _, text := range texts {
		if !strings.Contains(printed, text) {
			t.Errorf("%s lacks %q", printed, text)
		}
	}
}

func (s *mainSchema) deleteObject(ctx context.Context, object string) (*pembav1.DeleteObjectResponse, error) {
	return s.client.DeleteObject(ctx, &pembav1.DeleteObjectRequest{Object: servertest.Object(s, object)})
}

func (s *mainSchema) deleteMatching(ctx context.Context, f *v1.RelationshipFilter) error {
	_, err := s.client.DeleteMatching(ctx, &pembav1.DeleteMatchingRequest{Delete: &v1.DeleteRelationshipsRequest{RelationshipFilter: f}})
	return err
}

// startPostponing returns a server for which every comparison of a person is slow enough to be postponed.
func startPostponing(t *testing.T) *servertest.Harness {
	config := servertest.SmallStore
	config.Thresholds = thresholds.Default()
	config.Thresholds.Evaluator.RevocationDelay = time.Nanosecond
	return servertest.StartWithStore(t, config, nil)
}

func (s *mainSchema) cascade(root string, relations ...string) *pembav1.Cascade {
	return &pembav1.Cascade{Object: servertest.Object(s, root), Relations: relations}
}

func (s *mainSchema) deleteCascade(ctx context.Context, c *pembav1.Cascade) error {
	_, err := servertest.CountResults(s.client.DeleteCascade(ctx, &pembav1.DeleteCascadeRequest{Cascade: c}))
	return err
}

func (s *mainSchema) remove(ctx context.Context, member string, within *pembav1.Cascade) error {
	membership := &pembav1.Membership{Member: servertest.Object(s, member), Within: within}
	_, err := servertest.CountResults(s.client.DeleteWithin(ctx, &pembav1.DeleteWithinRequest{Membership: membership}))
	return err
}

// tenantStore is a store with tenantModel.
type tenantStore struct {
	testing.TB
	tuples fga.OpenFGAServiceClient
	client pembav1.StoreServiceClient
	id     string
}

func newStore(t testing.TB, h *servertest.Harness) *tenantStore {
	s := &tenantStore{TB: t, tuples: fga.NewOpenFGAServiceClient(h.Conn), client: pembav1.NewStoreServiceClient(h.Conn)}
	created, err := s.tuples.CreateStore(t.Context(), &fga.CreateStoreRequest{Name: "tenants"})
	must(t, err)
	s.id = created.Id
	m, err := fgafile.ParseModel("tenants.fga", tenantModel)
	must(t, err)
	request := &fga.WriteAuthorizationModelRequest{StoreId: s.id, SchemaVersion: "1.1", TypeDefinitions: m.TypeDefinitions, Conditions: m.Conditions}
	_, err = s.tuples.WriteAuthorizationModel(t.Context(), request)
	must(t, err)
	return s
}

func (s *tenantStore) add(relationships []string) {
	if len(relationships) == 0 {
		return
	}
	writes := &fga.WriteRequestWrites{}
	for _, r := range parseAll(s, relationships) {
		key := &fga.TupleKey{Object: r.Resource.String(), Relation: r.Relation, User: r.Subject.String()}
		if r.Trait != nil {
			key.Condition = &fga.RelationshipCondition{Name: r.Trait.Caveat}
		}
		writes.TupleKeys = append(writes.TupleKeys, key)
	}
	_, err := s.tuples.Write(s.Context(), &fga.WriteRequest{StoreId: s.id, Writes: writes})
	must(s, err)
}

func (s *tenantStore) drop(relationships []string) {
	if len(relationships) == 0 {
		return
	}
	deletes := &fga.WriteRequestDeletes{}
	for _, r := range parseAll(s, relationships) {
		deletes.TupleKeys = append(deletes.TupleKeys, &fga.TupleKeyWithoutCondition{Object: r.Resource.String(), Relation: r.Relation, User: r.Subject.String()})
	}
	_, err := s.tuples.Write(s.Context(), &fga.WriteRequest{StoreId: s.id, Deletes: deletes})
	must(s, err)
}

func (s *tenantStore) stored() (all []string) {
	request := &fga.ReadRequest{StoreId: s.id}
	for {
		page, err := s.tuples.Read(s.Context(), request)
		must(s, err)
		for _, tuple := range page.Tuples {
			text := tuple.Key.Object + "#" + tuple.Key.Relation + "@" + tuple.Key.User
			if name := tuple.Key.Condition.GetName(); name != "" {
				text += "[" + name + "]"
			}
			all = append(all, text)
		}
		request.ContinuationToken = page.ContinuationToken
		if page.ContinuationToken == "" {
			return slices.Sorted(slices.Values(all))
		}
	}
}

func parseAll(t testing.TB, texts []string) (all []engine.Relationship) {
	for _, text := range texts {
		all = append(all, servertest.ParseRelationship(t, text))
	}
	return all
}

func without(all []string, some ...string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(text string) bool { return slices.Contains(some, text) })
}

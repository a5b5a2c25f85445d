package aging

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing/synctest"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const applicationSchema = `
caveat listed(addresses string, address string) { addresses.contains(address) }
definition account {}
definition team {
	relation member: account
}
definition tenant {
	relation member: account
}
definition report {
	relation owner: account
	relation viewer: account | team#member | account with listed | account with expiration
	relation banned: team#member
	permission view = (owner + viewer) - banned
	constraint one_owner = at_most_one(owner)
}`

const sourceFields = `"id": "1", "owns": ["tenant#member@account"]`

const (
	create = v1.RelationshipUpdate_OPERATION_CREATE
	touch  = v1.RelationshipUpdate_OPERATION_TOUCH
	remove = v1.RelationshipUpdate_OPERATION_DELETE
)

// clients do the same work over and over, and leave a constant amount of live data.
// They never reuse an id, so that anything which is kept by id accumulates.
type clients struct {
	*cluster
	ctx    context.Context // with the operator's key
	random *rand.Rand

	rounds         int
	sourceVersion  uint64
	permanentStore string
	employee       string // a user of the portal
}

func newClients(cluster *cluster, seed uint64) *clients {
	c := &clients{
		cluster: cluster,
		ctx:     withToken(cluster.t.Context(), servertest.NodeKey),
		random:  rand.New(rand.NewPCG(seed, 0)),
	}
	c.deploySchema()
	c.check(c.write(
		c.update(touch, "report:shared#viewer@account:office"),
		c.update(touch, "report:shared#viewer@team:staff#member"),
	))
	c.sourceVersion = c.transact(servertest.SourceRequest(c.t, "app", 0, sourceFields)).DocumentVersion
	c.permanentStore = c.createStore()
	c.createCompany()
	return c
}

// round runs all kinds of work in a random order.
func (c *clients) round() {
	var jobs []func()
	repeat := func(times int, job func()) {
		for range times {
			jobs = append(jobs, job)
		}
	}
	repeat(7, c.rewriteDocument)
	repeat(8, c.renewContext)
	repeat(4, c.sourceRound)
	repeat(2, c.refusedWrite)
	repeat(2, func() { c.guardedWrite(c.conn()) })
	repeat(1, c.grantTemporarily)
	repeat(1, c.replaceStaff)
	repeat(1, c.abandonRequests)
	repeat(1, c.deploySchema)
	repeat(1, c.useTemporaryStore)
	repeat(1, func() { c.useStore(c.permanentStore) })
	repeat(c.rounds%2, c.usePortal) // hashing passwords is expensive
	c.rounds++
	for _, i := range c.random.Perm(len(jobs)) {
		jobs[i]()
		synctest.Wait()
	}
}

func withToken(ctx context.Context, token string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+token)
}

// conn returns the connection to a random member.
func (c *clients) conn() *grpc.ClientConn { return c.members[c.random.IntN(len(c.members))].pipe.Conn }

func (c *clients) permissions() v1.PermissionsServiceClient {
	return v1.NewPermissionsServiceClient(c.conn())
}

func (c *clients) newID() string { return fmt.Sprintf("%016x", c.random.Uint64()) }

func (c *clients) newText(bytes int) *structpb.Value {
	id := c.newID()
	return structpb.NewStringValue(strings.Repeat(id, bytes/len(id)))
}

// keyed adds a new idempotency key: either an application's own, or one as Pemba's clients make it.
func (c *clients) keyed(ctx context.Context) context.Context {
	key := c.newID()
	if c.random.IntN(2) == 0 {
		key = retry.AutomaticKeyPrefix + key
	}
	return metadata.AppendToOutgoingContext(ctx, "idempotency-key", key)
}

func (c *clients) requireCode(err error, want codes.Code) {
	c.t.Helper()
	if status.Code(err) != want {
		c.t.Fatalf("got %v, want %v", err, want)
	}
}

func (c *clients) update(op v1.RelationshipUpdate_Operation, text string) *v1.RelationshipUpdate {
	return &v1.RelationshipUpdate{Operation: op, Relationship: servertest.Relationship(c.t, text)}
}

// newAccounts returns the updates that give a relation, such as team:a#member, to n new accounts.
func (c *clients) newAccounts(relation string, n int) (updates []*v1.RelationshipUpdate) {
	for range n {
		updates = append(updates, c.update(touch, relation+"@account:"+c.newID()))
	}
	return updates
}

func (c *clients) write(updates ...*v1.RelationshipUpdate) error {
	_, err := c.permissions().WriteRelationships(c.keyed(c.ctx), &v1.WriteRelationshipsRequest{Updates: updates})
	return err
}

func (c *clients) transact(r *pembav1.WriteTransactionRequest) *pembav1.WriteTransactionResponse {
	c.t.Helper()
	response, err := pembav1.NewTransactionServiceClient(c.conn()).WriteTransaction(c.keyed(c.ctx), r)
	c.check(err)
	return response
}

func (c *clients) deploySchema() {
	text := "use expiration\n" + portal.Schema + "\n// Release " + c.newID() + applicationSchema
	_, err := v1.NewSchemaServiceClient(c.conn()).WriteSchema(c.ctx, &v1.WriteSchemaRequest{Schema: text})
	c.check(err)
}

func (c *clients) rewriteDocument() {
	c.transact(&pembav1.WriteTransactionRequest{DocumentUpdates: []*pembav1.DocumentUpdate{{
		Operation:     pembav1.DocumentUpdate_OPERATION_WRITE,
		DocumentClass: pembav1.DocumentClass_DOCUMENT_CLASS_OPEN,
		Key:           "settings",
		Value:         c.newText(45_000),
	}}})
}

// officeAccess is an update of an existing relationship, with a large new context.
func (c *clients) officeAccess(op v1.RelationshipUpdate_Operation) *v1.RelationshipUpdate {
	u := c.update(op, "report:shared#viewer@account:office")
	u.Relationship.OptionalCaveat = &v1.ContextualizedCaveat{
		CaveatName: "listed",
		Context:    &structpb.Struct{Fields: map[string]*structpb.Value{"addresses": c.newText(20_000)}},
	}
	return u
}

func (c *clients) renewContext() { c.check(c.write(c.officeAccess(touch))) }
func (c *clients) refusedWrite() { c.requireCode(c.write(c.officeAccess(create)), codes.AlreadyExists) }

// sourceRound writes what `pemba source follow` does for a changed row.
func (c *clients) sourceRound() {
	fields := fmt.Sprintf(sourceFields+`, "begun": %d, "done": %[1]d`, c.sourceVersion)
	r := servertest.SourceRequest(c.t, "app", c.sourceVersion, fields, "tenant:main#member@account:"+c.newID())
	r.Deletes = []*v1.RelationshipFilter{{
		ResourceType: "tenant", OptionalResourceId: "main", OptionalRelation: "member",
		OptionalSubjectFilter: &v1.SubjectFilter{SubjectType: "account"},
	}}
	c.sourceVersion = c.transact(r).DocumentVersion
}

// guardedWrite replaces an owner. Its guard, filter and constraint read relations with a long history.
func (c *clients) guardedWrite(conn *grpc.ClientConn) {
	_, err := pembav1.NewTransactionServiceClient(conn).WriteTransaction(c.ctx, &pembav1.WriteTransactionRequest{
		Guards: []*pembav1.PermissionGuard{{
			Requirement: pembav1.PermissionGuard_REQUIREMENT_MUST_NOT_HOLD,
			Resource:    servertest.Object(c.t, "report:shared"),
			Permission:  "view",
			Subject:     servertest.Subject(c.t, "account:stranger"),
		}},
		Deletes: []*v1.RelationshipFilter{{ResourceType: "report", OptionalResourceId: "shared", OptionalRelation: "owner"}},
		Updates: c.newAccounts("report:shared#owner", 1),
	})
	c.check(err)
}

// grantTemporarily writes relationships that are left to expire, and renews one that never does.
func (c *clients) grantTemporarily() {
	updates := c.newAccounts("report:shared#viewer", 20)
	for _, u := range updates {
		u.Relationship.OptionalExpiresAt = timestamppb.New(c.now().Add(time.Hour))
	}
	renewal := c.update(touch, "report:shared#viewer@account:contractor")
	renewal.Relationship.OptionalExpiresAt = timestamppb.New(c.now().Add(year))
	c.check(c.write(append(updates, renewal)...))
}

func (c *clients) replaceStaff() {
	c.transact(&pembav1.WriteTransactionRequest{
		Deletes: []*v1.RelationshipFilter{{ResourceType: "team", OptionalResourceId: "staff"}},
		Updates: c.newAccounts("team:staff#member", 40),
	})
}

// abandonRequests begins a watch, two listings and a paginated delete, and finishes none of them.
func (c *clients) abandonRequests() {
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	_, err := v1.NewWatchServiceClient(c.conn()).Watch(ctx, &v1.WatchRequest{})
	c.check(err)

	tenant := c.newID()
	var updates []*v1.RelationshipUpdate
	for i := range 10 {
		report := fmt.Sprintf("report:%s-%d", tenant, i)
		updates = append(updates, c.update(touch, report+"#viewer@account:"+tenant), c.update(touch, report+"#banned@team:staff#member"))
	}
	c.check(c.write(updates...))
	filter := &v1.RelationshipFilter{ResourceType: "report", OptionalResourceIdPrefix: tenant}

	read, err := c.permissions().ReadRelationships(ctx, &v1.ReadRelationshipsRequest{
		Consistency: servertest.FullyConsistent, RelationshipFilter: filter, OptionalLimit: 2,
	})
	c.check(err)
	_, err = read.Recv()
	c.check(err)

	lookup, err := c.permissions().LookupResources(ctx, &v1.LookupResourcesRequest{
		Consistency: servertest.FullyConsistent, OptionalLimit: 2,
		ResourceObjectType: "report", Permission: "view", Subject: servertest.Subject(c.t, "account:"+tenant),
	})
	c.check(err)
	_, err = lookup.Recv()
	c.check(err)

	// On a member that crashes, the timer of the plan would keep the old process in the heap.
	first := v1.NewPermissionsServiceClient(c.members[0].pipe.Conn)
	_, err = first.DeleteRelationships(c.keyed(ctx), &v1.DeleteRelationshipsRequest{
		RelationshipFilter: filter, OptionalLimit: 2, OptionalAllowPartialDeletions: true,
	})
	c.check(err)

	for _, u := range updates { // by name, so that the server does not see the paginated delete end
		u.Operation = remove
	}
	c.check(c.write(updates...))
}

package releases

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// The kinds of a bystander's work that the judges refer to.
const (
	plainWrite     = "plain write"
	abandonedGrant = "abandoned grant and revocation"
	setsReader     = "reader of permission sets"
)

const (
	// requestInterval is the time between two requests of one kind, however long they take.
	requestInterval = 50 * time.Millisecond
	// margin is how long the bystander works before and after the operation.
	margin = 500 * time.Millisecond
	// revocable is the number of grants that are stored for each kind of delete. Further deletes
	// find nothing.
	revocable = 400
)

// requestKind is one kind of a bystander's requests.
type requestKind struct {
	name string
	// grant names the grants that the kind writes or revokes; it is empty for a read.
	grant   string
	revokes bool
	// send makes the i-th request, which is about r if the kind has grants.
	send func(b *bystander, ctx context.Context, i int, r engine.Relationship) error
}

func requestKinds() []requestKind {
	return []requestKind{
		{name: "check", send: (*bystander).check},
		{name: "consistent check", send: (*bystander).checkConsistently},
		{name: "lookup", send: (*bystander).lookup},
		{name: plainWrite, grant: "plain", send: (*bystander).touch},
		{name: "guarded write", grant: "guarded", send: (*bystander).touchUnderGuard},
		{name: "delete", grant: "named", revokes: true, send: (*bystander).deleteByName},
		{name: "guarded delete", grant: "guarded-delete", revokes: true, send: (*bystander).deleteUnderGuard},
		{name: "delete by filter", grant: "filtered", revokes: true, send: (*bystander).deleteByFilter},
		{name: "DeleteObject", grant: "object", revokes: true, send: (*bystander).deleteObject},
		{name: abandonedGrant, grant: "abandoned", revokes: true, send: (*bystander).abandonAndRevoke},
	}
}

func (k requestKind) relationship(i int) engine.Relationship {
	return parsed("record:globex/%[1]s-%[2]d#viewer@user:globex/%[1]s-%[2]d", k.grant, i)
}

func revocableGrants() []engine.Relationship {
	var grants []engine.Relationship
	for _, kind := range requestKinds() {
		if !kind.revokes || kind.name == abandonedGrant {
			continue
		}
		for i := range revocable {
			grants = append(grants, kind.relationship(i))
		}
	}
	return grants
}

// bystander is a service with its own key and tenant, which works through a follower.
type bystander struct {
	*side           // the follower, with the bystander's key
	members []*side // all, likewise
	reader  *setsFollower

	stop    chan struct{}
	working sync.WaitGroup

	mu   sync.Mutex
	seen observation
}

func startBystander(leader *side, key string) (*bystander, error) {
	b := &bystander{stop: make(chan struct{})}
	for _, member := range append(slices.Clone(leader.followers), leader) {
		b.members = append(b.members, member.withKey(key))
	}
	b.side = b.members[0]
	var err error
	b.reader, err = followSets(b.side)
	if err != nil {
		return nil, err
	}
	for _, kind := range requestKinds() {
		b.working.Go(func() { b.repeat(kind) })
	}
	time.Sleep(margin)
	return b, nil
}

func (b *bystander) repeat(kind requestKind) {
	ticker := time.NewTicker(requestInterval)
	defer ticker.Stop()
	for i := 0; ; i++ {
		select {
		case <-b.stop:
			return
		case <-ticker.C:
			b.working.Go(func() { b.request(kind, i) })
		}
	}
}

func (b *bystander) request(kind requestKind, i int) {
	ctx, cancel := context.WithTimeout(b.authorized(b.ctx), callTimeout)
	defer cancel()
	made := request{kind: kind, number: i, began: time.Now()}
	made.err = kind.send(b, ctx, i, kind.relationship(i))
	made.ended = time.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.seen.requests = append(b.seen.requests, made)
}

// finish waits for all requests, and judges them by the final state.
func (b *bystander) finish() *observation {
	time.Sleep(margin)
	close(b.stop)
	b.working.Wait()
	rows, err := b.reader.finish()
	b.seen.rows = rows
	if err != nil {
		b.seen.faults = append(b.seen.faults, fault{setsReader, err.Error()})
	}
	if rows >= acmeDocuments {
		text := fmt.Sprintf("received %d rows for %d documents whose viewers did not change", rows, acmeDocuments)
		b.seen.faults = append(b.seen.faults, fault{setsReader, text})
	}
	stored, err := b.storedGrants()
	if err != nil {
		b.seen.faults = append(b.seen.faults, fault{"final read", "refused: " + err.Error()})
		return &b.seen
	}
	b.seen.judgeRequests(stored)
	return &b.seen
}

func (b *bystander) storedGrants() (map[string]bool, error) {
	list, err := reader{via: overGRPC}.relationships(filter{resourceType: "record", prefix: "globex/"}, paging{size: 1000}).do(b.side)
	stored := map[string]bool{}
	for _, response := range listField(list) {
		stored[keyOf(field(response, "relationship"))] = true
	}
	return stored, err
}

// wrongAnswer is the error of a read whose result is not the one that nobody has changed.
type wrongAnswer string

func (w wrongAnswer) Error() string { return string(w) }

func globex(typeName string, i int) engine.Object {
	return engine.Object{Type: typeName, ID: fmt.Sprint("globex/", i)}
}

func (s *side) permissions() v1.PermissionsServiceClient {
	return v1.NewPermissionsServiceClient(s.conn)
}

func (s *side) transactions() pembav1.TransactionServiceClient {
	return pembav1.NewTransactionServiceClient(s.conn)
}

func (b *bystander) check(ctx context.Context, i int, _ engine.Relationship) error {
	return b.checkAt(ctx, i, &v1.Consistency{Requirement: &v1.Consistency_MinimizeLatency{MinimizeLatency: true}})
}

func (b *bystander) checkConsistently(ctx context.Context, i int, _ engine.Relationship) error {
	return b.checkAt(ctx, i, latest())
}

func (b *bystander) checkAt(ctx context.Context, i int, consistency *v1.Consistency) error {
	user := i % worldUsers
	document := i / 3 % globexDocuments
	response, err := b.permissions().CheckPermission(ctx, &v1.CheckPermissionRequest{
		Consistency: consistency, Resource: objectMessage(globex("document", document)), Permission: "view",
		Subject: subjectMessage(engine.Subject{Object: globex("user", user)}),
	})
	if err != nil {
		return err
	}
	allowed := response.Permissionship == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION
	if allowed != mayView(user, document) {
		return wrongAnswer(fmt.Sprintf("user %d on document %d: %v", user, document, response.Permissionship))
	}
	return nil
}

func (b *bystander) lookup(ctx context.Context, i int, _ engine.Relationship) error {
	user := i % worldUsers
	stream, err := b.permissions().LookupResources(ctx, &v1.LookupResourcesRequest{
		ResourceObjectType: "document", Permission: "view", Subject: subjectMessage(engine.Subject{Object: globex("user", user)}),
	})
	if err != nil {
		return err
	}
	var found, expected []string
	for {
		response, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		found = append(found, response.ResourceObjectId)
	}
	for document := range globexDocuments {
		if mayView(user, document) {
			expected = append(expected, globex("document", document).ID)
		}
	}
	if d := textDifference(expected, found); d != "" {
		return wrongAnswer(fmt.Sprintf("the list of user %d %s", user, d))
	}
	return nil
}

func (s *side) writeOne(ctx context.Context, operation v1.RelationshipUpdate_Operation, r engine.Relationship) error {
	_, err := s.permissions().WriteRelationships(ctx, &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{update(operation, r)}})
	return err
}

func (b *bystander) touch(ctx context.Context, _ int, r engine.Relationship) error {
	return b.writeOne(ctx, opTouch, r)
}

func (b *bystander) deleteByName(ctx context.Context, _ int, r engine.Relationship) error {
	return b.writeOne(ctx, opDelete, r)
}

func (b *bystander) writeUnderGuard(ctx context.Context, operation v1.RelationshipUpdate_Operation, r engine.Relationship) error {
	guard := &pembav1.PermissionGuard{
		Requirement: pembav1.PermissionGuard_REQUIREMENT_MUST_HOLD, Resource: objectMessage(globex("document", 0)),
		Permission: "view", Subject: subjectMessage(engine.Subject{Object: globex("user", 0)}),
	}
	_, err := b.transactions().WriteTransaction(ctx, &pembav1.WriteTransactionRequest{
		Guards: []*pembav1.PermissionGuard{guard}, Updates: []*v1.RelationshipUpdate{update(operation, r)},
	})
	return err
}

func (b *bystander) touchUnderGuard(ctx context.Context, _ int, r engine.Relationship) error {
	return b.writeUnderGuard(ctx, opTouch, r)
}

func (b *bystander) deleteUnderGuard(ctx context.Context, _ int, r engine.Relationship) error {
	return b.writeUnderGuard(ctx, opDelete, r)
}

func (b *bystander) deleteByFilter(ctx context.Context, _ int, r engine.Relationship) error {
	all := filter{resourceType: r.Resource.Type, id: r.Resource.ID}
	_, err := b.permissions().DeleteRelationships(ctx, &v1.DeleteRelationshipsRequest{RelationshipFilter: all.message()})
	return err
}

func (b *bystander) deleteObject(ctx context.Context, _ int, r engine.Relationship) error {
	_, err := b.transactions().DeleteObject(ctx, &pembav1.DeleteObjectRequest{Object: objectMessage(r.Subject.Object)})
	return err
}

// abandonAndRevoke gives a grant little time, and then revokes it, as a service does that
// compensates for a failure. The grant's kind, the way to give it up, and the member that
// receives the revocation all vary.
func (b *bystander) abandonAndRevoke(ctx context.Context, i int, r engine.Relationship) error {
	const patience = 250 * time.Millisecond
	attempt, cancel := context.WithCancel(ctx)
	defer cancel()
	if i%2 == 0 {
		defer time.AfterFunc(patience, cancel).Stop()
	} else {
		attempt, cancel = context.WithTimeout(attempt, patience)
		defer cancel()
	}
	grant := b.touch
	if i%5 == 0 {
		grant = b.touchUnderGuard
	}
	if grant(attempt, i, r) != nil {
		b.mu.Lock()
		b.seen.timedOut++
		b.mu.Unlock()
	}
	return b.members[i%len(b.members)].writeOne(ctx, opDelete, r)
}

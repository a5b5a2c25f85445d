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

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const bindingSchema = `
definition user { relation home: org }
definition org {
	relation member: user
	relation binding: binding
	permission view = binding->view
}
definition team {
	relation org: org
	relation member: user | team#member
}
definition role {
	relation reader: user:*
	permission view = reader
}
definition binding {
	relation subject: user | team#member
	relation role: role
	permission view = subject & role->view
}
definition folder {
	relation org: org
	relation parent: folder
	relation binding: binding
	relation banned: user | team#member
	permission view = (binding->view + org->view + parent->view) - banned
}`

var (
	acmeObject = engine.Object{Type: "org", ID: "acme"}
	boObject   = engine.Object{Type: "user", ID: "bo"}
)

func startBindings(t *testing.T, lines ...string) *servertest.Stepper {
	s := servertest.StartStepper(t, 4)
	s.WriteSchema(bindingSchema)
	for _, line := range lines {
		s.Write(line)
	}
	return s
}

// owning returns the cascade of org:acme through its folders and their bindings, and more.
func owning(s *servertest.Stepper, more ...string) *pembav1.Cascade {
	return &pembav1.Cascade{
		Object: servertest.Object(s, "org:acme"), Parents: []string{"folder#org", "folder#parent"},
		Owns: append([]string{"folder#binding", "org#binding"}, more...),
	}
}

func deleteOwning(ctx context.Context, s *servertest.Stepper, c *pembav1.Cascade) ([]*pembav1.DeleteCascadeResponse, error) {
	stream, err := pembav1.NewTransactionServiceClient(s.Conn).DeleteCascade(ctx, &pembav1.DeleteCascadeRequest{Cascade: c})
	if err != nil {
		return nil, err
	}
	return servertest.Drain(stream)
}

func removeWithin(s *servertest.Stepper, member string, c *pembav1.Cascade, request *pembav1.DeleteWithinRequest) ([]*pembav1.DeleteCascadeResponse, error) {
	return removeWithinContext(s.Context(), s, member, c, request)
}

func removeWithinContext(ctx context.Context, s *servertest.Stepper, member string, c *pembav1.Cascade, request *pembav1.DeleteWithinRequest) ([]*pembav1.DeleteCascadeResponse, error) {
	request.Membership = &pembav1.Membership{Member: servertest.Object(s, member), Within: c}
	stream, err := pembav1.NewTransactionServiceClient(s.Conn).DeleteWithin(ctx, request)
	s.Require(err)
	return servertest.Drain(stream)
}

// randomBindings has bindings, roles and teams with one tenant, two or none.
func randomBindings(random *rand.Rand) []string {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	one := func(typeName string, of int) string { return fmt.Sprint(typeName, ":", random.IntN(of)) }
	org := func() string { return pick("org:acme", "org:acme", "org:globex") }
	user := func() string { return pick("user:bo", "user:bo", "user:cy", "user:ana") }
	lines := []string{"org:acme#member@user:bo", org() + "#member@" + user(), user() + "#home@" + org(), org() + "#binding@" + one("binding", 9)}
	for i := range 4 {
		team := fmt.Sprint("team:", i)
		lines = append(lines, team+"#member@"+pick(user(), user(), fmt.Sprintf("team:%d#member", i+1)), fmt.Sprintf("role:%d#reader@user:*", i))
		if random.IntN(2) == 0 {
			lines = append(lines, team+"#org@"+org())
		}
	}
	for i := range 9 {
		binding := fmt.Sprint("binding:", i)
		lines = append(lines, binding+"#subject@"+pick(user(), user(), one("team", 4)+"#member"), binding+"#role@"+one("role", 5))
	}
	for i := range 7 {
		folder := fmt.Sprint("folder:", i)
		for range pick("1", "1", "1", "1", "22", "") {
			if i > 1 && random.IntN(2) == 0 {
				lines = append(lines, folder+"#parent@"+one("folder", i))
			} else {
				lines = append(lines, folder+"#org@"+org())
			}
		}
		lines = append(lines, folder+"#binding@"+pick(fmt.Sprint("binding:", i), fmt.Sprint("binding:", i), one("binding", 9)))
		if random.IntN(3) == 0 {
			lines = append(lines, folder+"#banned@"+pick(user(), one("team", 4)+"#member"))
		}
	}
	return lines
}

// randomOwning also has mistakes: binding#subject owns users.
func randomOwning(s *servertest.Stepper, random *rand.Rand) *pembav1.Cascade {
	c := owning(s)
	for _, relation := range []string{"binding#role", "binding#subject", "folder#banned"} {
		if random.IntN(2) == 0 {
			c.Owns = append(c.Owns, relation)
		}
	}
	if random.IntN(2) == 0 {
		c.Parents = append(c.Parents, "team#org")
	}
	return c
}

// ownedModel is the plain model of a cascade from org:acme with owning relations.
type ownedModel struct {
	*pembav1.Cascade
	all        []engine.Relationship
	has, owned map[engine.Object]bool
}

func relationOf(r engine.Relationship) string { return r.Resource.Type + "#" + r.Relation }

// newOwnedModel also starts from the objects of an interrupted deletion, unless that is nil.
func newOwnedModel(c *pembav1.Cascade, all []engine.Relationship, interrupted *ownedModel) *ownedModel {
	m := &ownedModel{Cascade: c, all: all, has: map[engine.Object]bool{acmeObject: true}, owned: map[engine.Object]bool{}}
	if interrupted != nil {
		for o := range interrupted.has {
			m.has[o] = true
			m.owned[o] = interrupted.owned[o]
		}
	}
	for range all {
		for _, r := range all {
			if m.isParent(r) && m.has[r.Subject.Object] {
				m.has[r.Resource] = true
			}
			if m.isOwning(r) && m.has[r.Resource] {
				m.has[r.Subject.Object] = true
				m.owned[r.Subject.Object] = true
			}
		}
	}
	for range all {
		for _, r := range all {
			namesTenant := m.owned[r.Resource] && r.Subject.Type == "org"
			if (m.isParent(r) || namesTenant) && !m.has[r.Subject.Object] {
				delete(m.has, r.Resource)
			}
			if (m.isOwning(r) || m.owned[r.Subject.Object]) && !m.has[r.Resource] {
				delete(m.has, r.Subject.Object)
			}
		}
	}
	return m
}

func (m *ownedModel) isParent(r engine.Relationship) bool {
	return slices.Contains(m.Parents, relationOf(r))
}

func (m *ownedModel) isOwning(r engine.Relationship) bool {
	return slices.Contains(m.Owns, relationOf(r))
}

func (m *ownedModel) deletes(r engine.Relationship) bool {
	return m.has[r.Resource] || m.has[r.Subject.Object]
}

func (m *ownedModel) without(drop func(engine.Relationship) bool) []engine.Relationship {
	return slices.DeleteFunc(slices.Clone(m.all), drop)
}

func (m *ownedModel) ownedByType() map[string]uint64 {
	counts := map[string]uint64{}
	for o := range m.has {
		if m.owned[o] {
			counts[o.Type]++
		}
	}
	return counts
}

// requireSafeOrder fails if a revision since start allows what neither start nor the end does.
func requireSafeOrder(t *testing.T, s *servertest.Stepper, start store.Revision, end []engine.Relationship) {
	t.Helper()
	allowed := viewersIn(t, bindingSchema, storedAt(s, start))
	maps.Copy(allowed, viewersIn(t, bindingSchema, end))
	for revision := start + 1; revision <= s.Replica.Head(); revision++ {
		for question := range viewersIn(t, bindingSchema, storedAt(s, revision)) {
			if !allowed[question] {
				t.Errorf("revision %d after %s allows %s", revision, storedAt(s, start), question)
			}
		}
	}
}

func TestCallsWithOwnedObjectsEqualModel(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	for i := range testenv.Size(25, 300) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			s := startBindings(t, randomBindings(random)...)
			c := randomOwning(s, random)
			t.Log(c, storedAtHead(s))
			checkOwnedExport(t, s, newOwnedModel(c, storedAtHead(s), nil))
			checkOwnedRemoval(t, s, newOwnedModel(c, storedAtHead(s), nil))
			checkOwnedDeletion(t, s, newOwnedModel(c, storedAtHead(s), nil), random)
		})
	}
}

func checkOwnedExport(t *testing.T, s *servertest.Stepper, m *ownedModel) {
	ctx := metadata.AppendToOutgoingContext(t.Context(), headers.AllowRemaining, "true") // the cascade omits random relations
	stream, err := pembav1.NewTransactionServiceClient(s.Conn).ReadCascade(ctx, &pembav1.ReadCascadeRequest{Cascade: m.Cascade})
	s.Require(err)
	pages, err := servertest.Drain(stream)
	s.Require(err)
	var exported []engine.Relationship
	for _, page := range pages {
		for _, r := range page.Relationships {
			relationship, err := apiconv.ToRelationship(r)
			s.Require(err)
			exported = append(exported, relationship)
		}
	}
	want := m.without(func(r engine.Relationship) bool { return !m.deletes(r) })
	slices.SortFunc(exported, engine.Relationship.Compare)
	slices.SortFunc(want, engine.Relationship.Compare)
	if !slices.Equal(exported, want) {
		t.Fatalf("exported %s, want %s", exported, want)
	}
	if owned := pages[len(pages)-1].Summary.Ownership.Owned; !maps.Equal(owned, m.ownedByType()) {
		t.Errorf("owned %v, want %v", owned, m.ownedByType())
	}
}

func checkOwnedRemoval(t *testing.T, s *servertest.Stepper, m *ownedModel) {
	want := m.without(func(r engine.Relationship) bool {
		return r.Subject.Object == boObject && m.has[r.Resource] && r.Relation != "banned"
	})
	start := s.Replica.Head()
	ctx := liftingBans(t.Context()) // the model takes Bo out of banned teams too
	preview, err := removeWithinContext(ctx, s, "user:bo", m.Cascade, &pembav1.DeleteWithinRequest{DryRun: true})
	s.Require(err)
	responses, err := removeWithinContext(ctx, s, "user:bo", m.Cascade, &pembav1.DeleteWithinRequest{ExpectedDigest: preview[0].Plan.Change.Digest})
	requireOutcome(s, err, preview[0].Plan.Member.Incomplete != "")
	if left := storedAtHead(s); !slices.Equal(left, want) {
		t.Fatalf("the removal leaves %s, want %s", left, want)
	}
	requireSafeOrder(t, s, start, want)
	keeps := preview[0].Plan.Member
	if last := lastPlan(responses).Member; fmt.Sprint(keeps.Remaining) != fmt.Sprint(last.Remaining) {
		t.Errorf("the dry run says that %v remains, and the removal %v", keeps.Remaining, last.Remaining)
	}
	var listed []string
	for _, access := range keeps.Remaining {
		if access.Permission == "folder#view" {
			listed = access.ExampleIds
		}
	}
	allowed := viewersIn(t, bindingSchema, want)
	for i := range 7 {
		id := fmt.Sprint(i)
		isListed := slices.Contains(listed, id)
		if isListed != allowed[id+"@bo"] && (isListed || m.has[engine.Object{Type: "folder", ID: id}]) {
			t.Errorf("the remaining folders %s are wrong about %s", listed, id)
		}
	}
	isLinked := func(o engine.Object) bool {
		return slices.ContainsFunc(m.all, func(r engine.Relationship) bool {
			return (m.isParent(r) && r.Resource == o) || (m.isOwning(r) && r.Subject.Object == o)
		})
	}
	hasTeams := slices.Contains(m.Parents, "team#org") || slices.Contains(m.Owns, "binding#subject") || slices.Contains(m.Owns, "folder#banned")
	unlinked := m.without(func(r engine.Relationship) bool {
		isOutside := r.Resource.Type == "org" || (r.Resource.Type == "team" && !hasTeams)
		return r.Subject.Object != boObject || isOutside || isLinked(r.Resource)
	})
	if countGroups(keeps.Unlinked) != len(unlinked) {
		t.Errorf("unlinked %v, want %s", keeps.Unlinked, unlinked)
	}
}

// checkOwnedDeletion interrupts the deletion twice. In between, another tenant may refer to an owned object.
func checkOwnedDeletion(t *testing.T, s *servertest.Stepper, m *ownedModel, random *rand.Rand) {
	for attempt := 0; ; attempt++ {
		start := s.Replica.Head()
		ctx := metadata.AppendToOutgoingContext(liftingBans(t.Context()), headers.AllowRemaining, "true") // the cascade omits random relations
		if attempt < 2 {
			ctx = interrupted(ctx, s, 2+random.IntN(6))
		}
		_, err := deleteOwning(ctx, s, m.Cascade)
		s.Countdown.Store(0)
		want := m.without(m.deletes)
		requireSafeOrder(t, s, start, want)
		if err == nil {
			if left := storedAtHead(s); !slices.Equal(left, want) {
				t.Fatalf("attempt %d on %s leaves %s, want %s", attempt, m.all, left, want)
			}
			return
		}
		s.Fails(err, codes.Canceled, "")
		references := []string{
			fmt.Sprint("folder:late#binding@binding:", random.IntN(9)), fmt.Sprint("binding:late#role@role:", random.IntN(4)),
			fmt.Sprintf("team:late#member@team:%d#member", random.IntN(4)),
		}
		s.Write(references[random.IntN(len(references))])
		m = newOwnedModel(m.Cascade, storedAt(s, s.Replica.Head()), m)
	}
}

// Only the journal still shows that the team was owned, so that any reference keeps it.
func TestReferenceKeepsAnOwnedObjectWhoseLinkIsDeleted(t *testing.T) {
	lines := []string{"folder:a#org@org:acme", "folder:a#banned@team:t#member", "folder:a#binding@binding:b", "binding:b#subject@team:t#member"}
	for i := range 8 {
		lines = append(lines, fmt.Sprint("team:t#member@user:", i))
	}
	for stop := 2; stop <= 7; stop++ {
		s := startBindings(t, lines...)
		c := owning(s, "binding#subject")
		_, err := deleteOwning(interrupted(t.Context(), s, stop), s, c)
		s.Fails(err, codes.Canceled, "")
		s.Write("team:other#member@team:t#member")
		want := slices.DeleteFunc(storedAt(s, s.Replica.Head()), func(r engine.Relationship) bool { return r.Resource.Type != "team" })
		_, err = deleteOwning(t.Context(), s, c)
		s.Require(err)
		if left := storedAtHead(s); !slices.Equal(left, want) {
			t.Errorf("stopped before transaction %d, the repetition leaves %s, want %s", stop, left, want)
		}
	}
}

func TestConcurrentReferenceKeepsAnOwnedObject(t *testing.T) {
	s := startBindings(t, "folder:a#org@org:acme", "folder:b#org@org:acme", "org:acme#member@user:bo",
		"folder:a#binding@binding:b", "binding:b#subject@user:bo", "binding:b#role@role:r", "role:r#reader@user:*")
	beforeTransaction(s, 1, func(context.Context) { s.Write("folder:other#binding@binding:b") })
	_, err := deleteOwning(t.Context(), s, owning(s, "binding#role"))
	s.Require(err)
	if left := storedAtHead(s); len(left) != 4 || !s.MayView("folder:other", "user:bo") {
		t.Errorf("want all of the binding and its role: %s", left)
	}
}

func TestOwningUsersAndGlobalRolesHarmsNoOtherTenant(t *testing.T) {
	s := startBindings(t, "role:global#reader@user:*", "folder:g#org@org:globex", "folder:g#binding@binding:g",
		"binding:g#role@role:global", "binding:g#subject@user:bo", "user:cy#home@org:globex")
	others := storedAtHead(s)
	mistake := deleteByMistake(s, "org:globex#member@user:ana")
	for _, user := range []string{"ana", "bo", "cy"} {
		s.Write("binding:a#subject@user:" + user)
	}
	s.Write("folder:a#org@org:acme", "folder:a#binding@binding:a", "binding:a#role@role:global")
	responses, err := deleteOwning(t.Context(), s, owning(s, "binding#role", "binding#subject"))
	s.Require(err)
	if left := storedAtHead(s); !slices.Equal(left, others) {
		t.Errorf("it leaves %s, want %s", left, others)
	}
	ownership := responses[0].Plan.Ownership
	if got := fmt.Sprint(ownership.Owned, ownership.Shared, len(ownership.SharedBy)); got != "map[binding:1 user:1] map[role:1 user:2] 3" {
		t.Errorf("owned, shared and their references: %s", got)
	}
	s.Require(runUndo(t.Context(), s, mistake))
	if len(storedAtHead(s)) != len(others)+1 {
		t.Error("the other tenant's undo takes the deletion for Ana's offboarding")
	}
}

func TestPlanNamesAForgottenOwningRelation(t *testing.T) {
	s := startBindings(t, "folder:a#org@org:acme", "folder:a#binding@binding:a", "binding:a#subject@team:t#member", "team:t#member@user:bo",
		"binding:a#role@role:own", "role:own#reader@user:*", "binding:a#role@role:global", "role:global#reader@user:*", "binding:g#role@role:global")
	removal, err := removeWithin(s, "user:bo", owning(s), &pembav1.DeleteWithinRequest{DryRun: true})
	s.Require(err)
	deletion, err := deleteOwning(t.Context(), s, owning(s))
	s.Require(err)
	for want, plan := range map[string]*pembav1.CascadePlan{"binding#subject 1": removal[0].Plan, "binding#role 1, binding#subject 1": deletion[0].Plan} {
		var got []string
		for _, group := range plan.Ownership.Unowned {
			got = append(got, fmt.Sprint(group.Relation, " ", group.Relationships))
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("unowned %s, want %s", got, want)
		}
	}
}

func TestMistakenOwningRelationsAreRefused(t *testing.T) {
	s := startBindings(t, "org:acme#binding@binding:b", "binding:b#subject@team:a#member", "team:a#member@team:b#member")
	start := s.Replica.Head()
	for refusal, c := range map[string]*pembav1.Cascade{
		"move relations to parents": {Relations: []string{"folder#org"}, Owns: []string{"org#binding"}},
		"move parents to relations": {Parents: []string{"folder#org"}},
		"in both directions":        {Parents: []string{"folder#org", "folder#parent"}, Owns: []string{"folder#parent"}},
		"is a permission":           {Owns: []string{"org#view"}},
		"is not connected":          {Owns: []string{"folder#binding"}},
		"does not lead to":          {Parents: []string{"folder#parent"}, Owns: []string{"org#binding"}},
		"can be owned":              {Owns: []string{"org#binding", "binding#role", "role#reader"}},
		"such as project#binding":   {Owns: []string{"binding"}},
	} {
		c.Object = servertest.Object(s, "org:acme")
		_, err := deleteOwning(t.Context(), s, c)
		s.Fails(err, codes.InvalidArgument, refusal)
	}
	_, err := removeWithin(s, "team:a", owning(s, "binding#subject", "team#member"), &pembav1.DeleteWithinRequest{})
	s.Fails(err, codes.InvalidArgument, "owns other objects")
	if s.Replica.Head() != start {
		t.Error("something was written")
	}
}

func TestCallsWithinATenantNeedCurrentLinks(t *testing.T) {
	for kind, isLink := range map[string]bool{
		"folder#org@org": true, "folder#binding@binding": true, "folder#banned@team#member": true, "org#member@user": false,
	} {
		t.Run(kind, func(t *testing.T) {
			s := startBindings(t, "org:acme#binding@binding:b")
			s.Transact(t.Context(), codes.OK, servertest.SourceRequest(t, "app", 0,
				fmt.Sprintf(`"id": "1", "owns": [%q], "max_staleness": 1000000000, "created": "2020-01-01T00:00:00Z"`, kind)))
			c := owning(s)
			if strings.Contains(kind, "team") {
				c = owning(s, "binding#subject")
			}
			stream, err := pembav1.NewTransactionServiceClient(s.Conn).ReadCascade(t.Context(), &pembav1.ReadCascadeRequest{Cascade: c})
			s.Require(err)
			_, err = servertest.Drain(stream)
			if !isLink {
				s.Require(err)
				return
			}
			s.Fails(err, codes.Unavailable, "is stale")
			_, err = removeWithin(s, "user:bo", c, &pembav1.DeleteWithinRequest{})
			s.Fails(err, codes.Unavailable, "is stale")
		})
	}
}

// The source has a relation of a type outside the cascade, so only its staleness can refuse the deletion.
func TestDeletionNeedsCurrentReferences(t *testing.T) {
	s := startBindings(t)
	s.WriteSchema(bindingSchema + "\ndefinition report { relation binding: binding }")
	s.Transact(t.Context(), codes.OK, servertest.SourceRequest(t, "app", 0,
		`"id": "1", "owns": ["report#binding@binding"], "max_staleness": 1000000000, "created": "2020-01-01T00:00:00Z"`))
	_, err := deleteOwning(t.Context(), s, owning(s))
	s.Fails(err, codes.Unavailable, "is stale")
}

func TestExpiredReferenceNeitherSharesNorIsDeleted(t *testing.T) {
	s := servertest.StartStepper(t, 4)
	s.WriteSchema("use expiration\n" + bindingSchema + "definition report { relation binding: binding with expiration }")
	s.Write("org:acme#binding@binding:b", "binding:b#subject@user:bo",
		fmt.Sprintf("report:r#binding@binding:b[expiration:%s]", s.Clock.Now().Add(time.Second).Format(time.RFC3339)))
	s.Clock.Set(s.Clock.Now().Add(time.Minute))
	responses, err := deleteOwning(t.Context(), s, owning(s))
	s.Require(err)
	if plan := responses[0].Plan; plan.Relationships != 2 || plan.Objects["binding"] != 1 {
		t.Errorf("want the binding, and nothing of the report: %v", plan)
	}
}

func TestUndoneDeletionForgetsItsOwnedObjects(t *testing.T) {
	lines := []string{"org:acme#binding@binding:b"}
	for i := range 8 {
		lines = append(lines, fmt.Sprint("binding:b#subject@user:", i))
	}
	s := startBindings(t, lines...)
	start := s.Replica.Head()
	_, err := deleteOwning(interrupted(t.Context(), s, 4), s, owning(s))
	s.Fails(err, codes.Canceled, "")
	undoRevisions(s, &pembav1.RevisionRange{First: uint64(start + 1), Last: uint64(s.Replica.Head())})
	s.Require(writeBulk(t.Context(), s, &pembav1.WriteBulkOptions{}, "-"+lines[0]))
	_, err = deleteOwning(t.Context(), s, owning(s))
	s.Require(err)
	if left := storedAtHead(s); len(left) != 8 {
		t.Errorf("want all of the binding, which has left the tenant: %s", left)
	}
}

func TestRemovalKeepsAnOwnedObjectThatIsSharedMeanwhile(t *testing.T) {
	for _, late := range []string{"folder:z#org@org:globex", "team:t#org@org:globex", "team:other#member@team:t#member"} {
		s := startBindings(t, "folder:z#org@org:acme", "folder:z#binding@binding:z", "binding:z#subject@team:t#member", "team:t#member@user:bo")
		for i := range 5 { // these go first: a transaction that is already proposed cannot be stopped
			s.Write(fmt.Sprintf("binding:a#subject@team:%d#member", i), fmt.Sprintf("team:%d#member@user:bo", i), "org:acme#binding@binding:a")
		}
		beforeTransaction(s, 1, func(context.Context) { s.Write(late) })
		_, err := removeWithin(s, "user:bo", owning(s, "binding#subject"), &pembav1.DeleteWithinRequest{})
		s.Require(err)
		left := slices.DeleteFunc(storedAtHead(s), func(r engine.Relationship) bool { return r.Subject.Object != boObject })
		if fmt.Sprint(left) != "[team:t#member@user:bo]" {
			t.Errorf("after %s, Bo has %s", late, left)
		}
	}
}

func TestOwnedObjectThatNamesAKeptTenantIsShared(t *testing.T) {
	s := servertest.StartStepper(t, 4)
	s.WriteSchema("definition team { relation org: org }\ndefinition org {\nrelation parent: org\nrelation team: team\n}")
	s.Write("org:joint#parent@org:globex", "team:t#org@org:joint")
	others := storedAtHead(s)
	s.Write("org:unit#parent@org:acme", "org:joint#parent@org:unit", "org:acme#team@team:t")
	_, err := deleteOwning(t.Context(), s, &pembav1.Cascade{Object: servertest.Object(s, "org:acme"), Parents: []string{"org#parent"}, Owns: []string{"org#team"}})
	s.Require(err)
	if left := storedAtHead(s); !slices.Equal(left, others) {
		t.Errorf("it leaves %s, want %s", left, others)
	}
}

const departmentSchema = `definition user { relation self: user }
	definition org { relation member: user }
	definition department { relation org: org }
	definition team {
		relation department: department
		relation member: user
		relation maintainer: user
		permission manage = maintainer + department->org
	}
	definition folder {
		relation org: org
		relation viewer: team#member
		relation banned: team#member
		permission view = (viewer + org->member) - banned
	}`

func startDepartments(t *testing.T, lines ...string) *servertest.Stepper {
	s := servertest.StartStepper(t, 4)
	s.WriteSchema(departmentSchema)
	s.Write(lines...)
	return s
}

func owningTeams(s *servertest.Stepper, more ...string) *pembav1.Cascade {
	return &pembav1.Cascade{Object: servertest.Object(s, "org:acme"), Parents: []string{"folder#org"}, Owns: append(more, "folder#viewer")}
}

func TestOwnedObjectBelowAnotherTenantIsShared(t *testing.T) {
	s := startDepartments(t, "team:g#department@department:g", "department:g#org@org:globex", "team:g#member@user:eve")
	others := storedAtHead(s)
	s.Write("folder:a#org@org:acme", "folder:a#viewer@team:g#member", "folder:a#viewer@team:a#member", "team:a#department@department:a")
	_, err := deleteOwning(t.Context(), s, owningTeams(s))
	s.Require(err)
	if left := storedAtHead(s); !slices.Equal(left, others) {
		t.Errorf("it leaves %s, want %s", left, others)
	}
}

// A shared object may be another tenant's, so what he has on it leaves the removal complete.
func TestRemovalReportsRelationshipsOfASharedObject(t *testing.T) {
	s := startDepartments(t, "folder:a#org@org:acme", "folder:a#viewer@team:t#member", "folder:g#viewer@team:t#member", "team:t#maintainer@user:bo")
	responses, err := removeWithin(s, "user:bo", owningTeams(s), &pembav1.DeleteWithinRequest{DryRun: true})
	s.Require(err)
	keeps := responses[0].Plan.Member
	if len(keeps.Shared) != 1 || keeps.Shared[0].Relation != "team#maintainer" || len(keeps.Remaining) > 0 || keeps.Incomplete != "" {
		t.Errorf("Bo keeps %v", keeps)
	}
}

func TestRemovalKeepsTheAccountOfAnOwnedMember(t *testing.T) {
	s := startDepartments(t, "folder:a#org@org:acme", "folder:a#viewer@team:t#member", "team:t#member@user:bo", "user:bo#self@user:bo")
	_, err := removeWithin(s, "user:bo", owningTeams(s, "team#member"), &pembav1.DeleteWithinRequest{})
	s.Require(err)
	left := slices.DeleteFunc(storedAtHead(s), func(r engine.Relationship) bool { return r.Subject.Object != boObject })
	if fmt.Sprint(left) != "[user:bo#self@user:bo]" {
		t.Errorf("Bo has %s", left)
	}
}

func TestUndoAfterARemovalRestoresABanInAnotherTenant(t *testing.T) {
	s := startDepartments(t, "org:acme#member@user:bo", "org:globex#member@user:bo", "folder:g#org@org:globex", "folder:g#banned@team:g#member", "team:g#member@user:bo")
	mistake := deleteByMistake(s, "org:globex#member@user:bo", "team:g#member@user:bo")
	_, err := removeWithin(s, "user:bo", owningTeams(s), &pembav1.DeleteWithinRequest{})
	s.Require(err)
	s.Require(runUndo(t.Context(), s, mistake))
	if left := storedAtHead(s); len(left) != 4 || s.MayView("folder:g", "user:bo") {
		t.Errorf("want all of globex, with the ban: %s", left)
	}
}

func TestAdviceOnOwningStopsAfterItsExamples(t *testing.T) {
	s := startDepartments(t, "folder:a#org@org:acme", "folder:z#org@org:acme", "folder:z#banned@team:z#member", "team:z#member@user:bo")
	for i := range 110 {
		s.Write(fmt.Sprintf("folder:a#viewer@team:%d#member", i), fmt.Sprintf("team:%d#member@user:bo", i))
	}
	c := &pembav1.Cascade{Object: servertest.Object(s, "org:acme"), Relations: []string{"folder#org"}}
	responses, err := removeWithin(s, "user:bo", c, &pembav1.DeleteWithinRequest{DryRun: true})
	s.Require(err)
	if groups := responses[0].Plan.Ownership.Unowned; len(groups) != 2 || groups[0].Relationships != 1 || groups[1].Relationships != 100 {
		t.Errorf("unowned: %v", groups)
	}
}

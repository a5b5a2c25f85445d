package pembaapi_test

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/cascademodel"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/schema/syntax"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const tenantSchema = `use constraint
definition user {}
definition org {
	relation owner: user
	relation member: user
	permission access = owner + member
	constraint has_owner = at_least_one(owner)
}
definition team {
	relation org: org
	relation member: user | team#member
}
definition folder {
	relation org: org
	relation parent: folder
	relation viewer: user | user:* | team#member
	relation banned: user | team#member
	// pemba:ban
	permission blocked = banned + parent->blocked
	permission view = (viewer + org->owner + parent->view) - blocked
}`

var tenantRelations = []string{"team#org", "folder#org", "folder#parent"}

func acme(s *servertest.Stepper) *pembav1.Cascade {
	return &pembav1.Cascade{Object: servertest.Object(s, "org:acme"), Relations: tenantRelations}
}

// removeBo returns the responses of the removal of user:bo from org:acme.
func removeBo(ctx context.Context, s *servertest.Stepper, request *pembav1.DeleteWithinRequest) ([]*pembav1.DeleteCascadeResponse, error) {
	request.Membership = &pembav1.Membership{Member: servertest.Object(s, "user:bo"), Within: acme(s)}
	stream, err := pembav1.NewTransactionServiceClient(s.Conn).DeleteWithin(ctx, request)
	if err != nil {
		return nil, err
	}
	return servertest.Drain(stream)
}

func lastPlan(responses []*pembav1.DeleteCascadeResponse) (plan *pembav1.CascadePlan) {
	for _, r := range responses {
		plan = cmp.Or(r.Plan, plan)
	}
	return plan
}

func startTenants(t *testing.T, maxAtomic int, lines ...string) *servertest.Stepper {
	s := servertest.StartStepper(t, maxAtomic)
	s.WriteSchema(tenantSchema)
	for _, line := range append([]string{"org:acme#owner@user:ana", "org:globex#owner@user:ana"}, lines...) {
		s.Write(line)
	}
	return s
}

// randomTenants has nested folders and teams, bans, and objects with two tenants or none.
func randomTenants(random *rand.Rand) []string {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	org := func() string { return pick("org:acme", "org:acme", "org:globex") }
	user := func() string { return pick("user:bo", "user:bo", "user:cy") }
	team := func() string { return fmt.Sprint("team:", random.IntN(4)) }
	var lines []string
	for i := range 4 {
		own := fmt.Sprint("team:", i)
		lines = append(lines, own+"#org@"+org(), own+"#member@"+pick(user(), user(), fmt.Sprintf("team:%d#member", (i+1)%5)))
	}
	for i := range 8 {
		folder := fmt.Sprint("folder:", i)
		for range pick("1", "1", "1", "22", "") {
			if i > 1 && random.IntN(3) > 0 {
				lines = append(lines, fmt.Sprintf("%s#parent@folder:%d", folder, random.IntN(i)))
			} else {
				lines = append(lines, folder+"#org@"+org())
			}
		}
		lines = append(lines, folder+"#viewer@"+pick(user(), user(), user(), team()+"#member", "user:*"))
		if random.IntN(3) == 0 {
			lines = append(lines, folder+"#banned@"+pick(user(), user(), team()+"#member"))
		}
	}
	return append(lines, "org:acme#member@user:bo", "org:globex#member@user:bo", org()+"#owner@"+user())
}

// tenantModel is the plain model of org:acme in some relationships.
type tenantModel struct {
	all      []engine.Relationship
	deleted  func(engine.Relationship) bool // by a cascade
	reached  map[engine.Object]bool
	boObject engine.Object
}

func newTenantModel(all []engine.Relationship) *tenantModel {
	root := engine.Object{Type: "org", ID: "acme"}
	m := &tenantModel{all: all, deleted: cascademodel.Deleted(all, root, tenantRelations...), reached: map[engine.Object]bool{root: true}}
	m.boObject = engine.Object{Type: "user", ID: "bo"}
	for range all {
		for _, r := range all {
			if m.reached[r.Subject.Object] && slices.Contains(tenantRelations, r.Resource.Type+"#"+r.Relation) {
				m.reached[r.Resource] = true
			}
		}
	}
	return m
}

func (m *tenantModel) owns(o engine.Object) bool { return m.deleted(engine.Relationship{Resource: o}) }

func (m *tenantModel) where(keep func(engine.Relationship) bool) []engine.Relationship {
	return slices.DeleteFunc(slices.Clone(m.all), func(r engine.Relationship) bool { return !keep(r) })
}

// viewers returns "folder@user" for each check of view that succeeds.
func viewers(t *testing.T, all []engine.Relationship) map[string]bool {
	return viewersIn(t, tenantSchema, all)
}

func viewersIn(t *testing.T, schema string, all []engine.Relationship) map[string]bool {
	file, _ := syntax.Parse(schema)
	reference, err := enginetest.NewReference(file, all, nil, servertest.StartOfTime)
	if err != nil {
		t.Fatal(err)
	}
	allowed := map[string]bool{}
	for _, id := range reference.Objects("folder") {
		for _, user := range []string{"ana", "bo", "cy"} {
			if reference.Check(engine.Object{Type: "folder", ID: id}, "view", engine.Subject{Object: engine.Object{Type: "user", ID: user}}) == enginetest.Yes {
				allowed[id+"@"+user] = true
			}
		}
	}
	return allowed
}

func storedAt(s *servertest.Stepper, revision store.Revision) (all []engine.Relationship) {
	snap, err := s.Replica.SnapshotAt(revision)
	s.Require(err)
	defer snap.Close()
	for r, err := range snap.Relationships(s.Context(), store.Filter{}, nil) {
		s.Require(err)
		all = append(all, r)
	}
	return all
}

func countGroups(groups []*pembav1.RelationshipGroup) (n int) {
	for _, g := range groups {
		n += int(g.Relationships)
	}
	return n
}

func TestCallsWithinATenantEqualModel(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	for i := range testenv.Size(15, 200) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			s := startTenants(t, 100, randomTenants(random)...)
			m := newTenantModel(storedAtHead(s))
			checkExport(t, s, m)
			checkRemoval(t, s, m)
		})
	}
}

func checkExport(t *testing.T, s *servertest.Stepper, m *tenantModel) {
	stream, err := pembav1.NewTransactionServiceClient(s.Conn).ReadCascade(t.Context(), &pembav1.ReadCascadeRequest{Cascade: acme(s)})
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
	want := m.where(m.deleted)
	slices.SortFunc(exported, engine.Relationship.Compare)
	slices.SortFunc(want, engine.Relationship.Compare)
	if !slices.Equal(exported, want) {
		t.Fatalf("exported %s, want %s", exported, want)
	}
	summary := pages[len(pages)-1].Summary
	outbound := m.where(func(r engine.Relationship) bool {
		return m.owns(r.Resource) && r.Subject.Type != "user" && !m.owns(r.Subject.Object)
	})
	if countGroups(summary.Outbound) != len(outbound) || countGroups(summary.Inbound) != len(want)-len(m.where(func(r engine.Relationship) bool { return m.owns(r.Resource) })) {
		t.Fatalf("the summary of %s is %v", m.all, summary)
	}
	original := viewers(t, m.all)
	copied := viewers(t, exported)
	for _, side := range []map[string]bool{original, copied} {
		for question := range side {
			id, _, _ := strings.Cut(question, "@")
			if len(outbound) == 0 && m.owns(engine.Object{Type: "folder", ID: id}) && original[question] != copied[question] {
				t.Errorf("the copy of %s differs for %s", m.all, question)
			}
		}
	}
}

func checkRemoval(t *testing.T, s *servertest.Stepper, m *tenantModel) {
	ofBo := func(r engine.Relationship) bool { return r.Subject.Object == m.boObject }
	want := m.where(func(r engine.Relationship) bool { return !ofBo(r) || !m.owns(r.Resource) || r.Relation == "banned" })
	start := s.Replica.Head()
	ctx := liftingBans(t.Context()) // the model takes Bo out of banned teams too
	preview, err := removeBo(ctx, s, &pembav1.DeleteWithinRequest{DryRun: true})
	s.Require(err)
	responses, err := removeBo(ctx, s, &pembav1.DeleteWithinRequest{ExpectedDigest: preview[0].Plan.Change.Digest})
	requireOutcome(s, err, slices.ContainsFunc(preview[0].Plan.Member.Remaining, func(r *pembav1.RemainingAccess) bool { return !r.Subtracted }))
	if left := storedAtHead(s); !slices.Equal(left, want) {
		t.Fatalf("of %s, it leaves %s", m.all, left)
	}
	before := viewers(t, m.all)
	after := viewers(t, want)
	for revision := start + 1; revision < s.Replica.Head(); revision++ {
		for question := range viewers(t, storedAt(s, revision)) {
			if !before[question] && !after[question] {
				t.Errorf("revision %d of %s allows %s", revision, m.all, question)
			}
		}
	}
	remaining := m.remainingFolders(t, want)
	bans := m.where(func(r engine.Relationship) bool { return ofBo(r) && m.owns(r.Resource) && r.Relation == "banned" })
	shared := m.where(func(r engine.Relationship) bool { return ofBo(r) && !m.owns(r.Resource) && m.reached[r.Resource] })
	for _, keeps := range []*pembav1.MemberPlan{preview[0].Plan.Member, lastPlan(responses).Member} {
		var listed []string
		for _, access := range keeps.Remaining {
			if access.Permission == "folder#view" {
				listed = slices.Sorted(slices.Values(access.ExampleIds))
			}
		}
		if !slices.Equal(listed, remaining) || countGroups(keeps.Bans) != len(bans) || countGroups(keeps.Shared) != len(shared) {
			t.Errorf("in %s, Bo keeps %v", m.all, keeps)
		}
	}
}

// remainingFolders returns the ids on which Bo has more than a stranger after his removal: in the tenant,
// unless he has a shared folder through another tenant, and on those of his folders that have no link.
func (m *tenantModel) remainingFolders(t *testing.T, left []engine.Relationship) (ids []string) {
	without := func(drops func(engine.Object) bool) map[string]bool {
		return viewers(t, slices.DeleteFunc(slices.Clone(left), func(r engine.Relationship) bool { return r.Subject.Object == m.boObject && drops(r.Resource) }))
	}
	stranger := without(func(engine.Object) bool { return true })
	inside := without(func(o engine.Object) bool { return !m.reached[o] })
	for question := range viewers(t, left) {
		id, isBo := strings.CutSuffix(question, "@bo")
		o := engine.Object{Type: "folder", ID: id}
		links := m.where(func(r engine.Relationship) bool {
			return r.Resource == o && slices.Contains(tenantRelations, "folder#"+r.Relation)
		})
		own := m.where(func(r engine.Relationship) bool { return r.Resource == o && r.Subject.Object == m.boObject })
		counts := m.owns(o) || (m.reached[o] && inside[question]) || (len(links) == 0 && len(own) > 0)
		if isBo && counts && !stranger[question] {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// requireOutcome takes the error of a removal, which must fail exactly if it leaves Bo some access.
func requireOutcome(s *servertest.Stepper, err error, leavesAccess bool) {
	s.Helper()
	if leavesAccess {
		s.Fails(err, codes.FailedPrecondition, "user:bo keeps")
	} else {
		s.Require(err)
	}
}

// bosFolders gives Bo more than one transaction can delete.
func bosFolders() []string {
	lines := []string{"org:acme#member@user:bo", "org:globex#member@user:bo", "folder:other#org@org:globex", "folder:other#viewer@user:bo", "folder:0#banned@user:bo"}
	for i := range 5 {
		lines = append(lines, fmt.Sprintf("folder:%d#org@org:acme", i), fmt.Sprintf("folder:%d#viewer@user:bo", i))
	}
	return lines
}

// requireOnlyKept fails unless Bo has only the ban and the other tenant of bosFolders, and more.
func requireOnlyKept(s *servertest.Stepper, more ...string) {
	s.Helper()
	got := map[string]bool{}
	for _, r := range storedAtHead(s) {
		if r.Subject.ID == "bo" {
			got[r.String()] = true
		}
	}
	want := slices.Sorted(slices.Values(append(more, "folder:0#banned@user:bo", "folder:other#viewer@user:bo", "org:globex#member@user:bo")))
	if left := slices.Sorted(maps.Keys(got)); !slices.Equal(left, want) {
		s.Fatalf("Bo has %s, want %s", left, want)
	}
}

func TestRemovalIsFinishedAndUndone(t *testing.T) {
	for stop := 1; stop <= 3; stop++ {
		s := startTenants(t, 4, bosFolders()...)
		all := storedAtHead(s)
		removal := listedChanges(s, func() error {
			_, err := removeBo(interrupted(t.Context(), s, stop), s, &pembav1.DeleteWithinRequest{})
			s.Fails(err, codes.Canceled, "")
			_, err = removeBo(t.Context(), s, &pembav1.DeleteWithinRequest{})
			return err
		})
		requireOnlyKept(s)
		s.Require(runUndo(t.Context(), s, removal))
		if restored := storedAtHead(s); !slices.Equal(restored, all) {
			t.Fatalf("the undo restores %s", restored)
		}
	}
}

func TestRemovalMissesNoConcurrentShare(t *testing.T) {
	for name, late := range map[string][]string{
		"a share":                   {"folder:1#viewer@user:bo", "team:1#org@org:acme", "team:1#member@user:bo"},
		"a new folder":              {"folder:new#viewer@user:bo", "folder:new#parent@folder:1"},
		"a folder that is moved in": {"folder:private#org@org:acme"},
	} {
		for before := 1; before <= 3; before++ {
			t.Run(fmt.Sprint(name, " ", before), func(t *testing.T) {
				s := startTenants(t, 4, append(bosFolders(), "folder:private#viewer@user:bo")...)
				beforeTransaction(s, before, func(context.Context) { s.Write(late...) })
				_, err := removeBo(t.Context(), s, &pembav1.DeleteWithinRequest{})
				requireOutcome(s, err, len(late) > 1) // his private folder belongs to no tenant
				if len(late) == 1 {
					requireOnlyKept(s)
				} else {
					requireOnlyKept(s, "folder:private#viewer@user:bo")
				}
			})
		}
	}
}

func TestConfirmedRemovalReportsAConcurrentShare(t *testing.T) {
	s := startTenants(t, 4, append(bosFolders(), "folder:new#org@org:acme")...)
	preview, err := removeBo(t.Context(), s, &pembav1.DeleteWithinRequest{DryRun: true})
	s.Require(err)
	beforeTransaction(s, 2, func(context.Context) { s.Write("folder:new#viewer@user:bo") })
	_, err = removeBo(t.Context(), s, &pembav1.DeleteWithinRequest{ExpectedDigest: preview[0].Plan.Change.Digest})
	s.Fails(err, codes.Aborted, "plan")
	requireOnlyKept(s, "folder:new#viewer@user:bo")
}

// Other users keep creating folders, and Bo keeps getting shares in another tenant.
func TestRemovalEndsInABusyTenant(t *testing.T) {
	s := startTenants(t, 4, bosFolders()...)
	var write func(context.Context)
	write = func(context.Context) {
		s.Write(fmt.Sprintf("folder:busy%d#org@org:acme", s.Replica.Head()), "folder:other#viewer@user:bo")
		beforeTransaction(s, 1, write)
	}
	beforeTransaction(s, 1, write)
	_, err := removeBo(t.Context(), s, &pembav1.DeleteWithinRequest{})
	s.Require(err)
	requireOnlyKept(s)
}

// Other users keep moving folders on which Bo has nothing into new ones, or move his away.
func TestRemovalPlansAgainOnlyForMovesThatConcernIt(t *testing.T) {
	for name, c := range map[string]struct {
		moves []string
		kept  []string
	}{
		"unrelated":           {moves: []string{"folder:new#org@org:acme", "folder:idle#parent@folder:new"}},
		"of the parent":       {[]string{"folder:top#org@org:globex"}, []string{"folder:z#viewer@user:bo"}},
		"below one that left": {[]string{"folder:idle#org@org:globex", "folder:z#parent@folder:idle"}, []string{"folder:z#viewer@user:bo"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := startTenants(t, 4, append(bosFolders(), "folder:idle#org@org:acme", "folder:top#org@org:acme", "folder:z#parent@folder:top", "folder:z#viewer@user:bo")...)
			beforeTransaction(s, 1, func(context.Context) { s.Write(c.moves...) })
			responses, err := removeBo(t.Context(), s, &pembav1.DeleteWithinRequest{})
			requireOutcome(s, err, c.kept != nil)
			requireOnlyKept(s, c.kept...)
			plans := slices.DeleteFunc(responses, func(r *pembav1.DeleteCascadeResponse) bool { return r.Plan.GetRelationships() == 0 })
			if c.kept == nil && len(plans) != 1 {
				t.Errorf("it has made %d plans that delete something", len(plans))
			}
		})
	}
}

func TestUndoDoesNotReadmitAMemberThroughADetachedObject(t *testing.T) {
	s := startTenants(t, 4, bosFolders()...)
	mistake := deleteByMistake(s, "folder:lost#org@org:acme", "folder:lost#viewer@user:bo")
	_, err := removeBo(t.Context(), s, &pembav1.DeleteWithinRequest{})
	s.Require(err)
	s.Require(runUndo(t.Context(), s, mistake))
	requireOnlyKept(s)
	if !s.MayView("folder:lost", "user:ana") {
		t.Error("the link is not restored")
	}
}

// missedGrant is on a folder that is detached when Bo is removed from the tenant.
const missedGrant = "folder:lost#viewer@user:bo"

func hasMissedGrant(s *servertest.Stepper) bool {
	return slices.ContainsFunc(storedAtHead(s), func(r engine.Relationship) bool { return r.String() == missedGrant })
}

// removeBesideDetachedFolder returns the revisions of the mistake, and those of the removal.
func removeBesideDetachedFolder(s *servertest.Stepper) (detachment, removal *pembav1.UndoSelection) {
	s.Write(missedGrant)
	detachment = deleteByMistake(s, "folder:lost#org@org:acme")
	return detachment, listedChanges(s, func() error { return removeBoAsCommand(s) })
}

// removeBoAsCommand confirms that access remains, and sends the same change ID in every run.
func removeBoAsCommand(s *servertest.Stepper) error {
	ctx := metadata.AppendToOutgoingContext(s.Context(), headers.AllowRemaining, "true", headers.ChangeID, "00000000000000b0")
	_, err := removeBo(ctx, s, &pembav1.DeleteWithinRequest{})
	return err
}

func TestUndoneDeleteIsNoNewGrantToARemovedMember(t *testing.T) {
	viewers := &v1.RelationshipFilter{ResourceType: "folder", OptionalResourceId: "lost", OptionalRelation: "viewer"}
	deletes := map[string]func(*servertest.Stepper) error{
		"by name": func(s *servertest.Stepper) error {
			return writeBulk(s.Context(), s, &pembav1.WriteBulkOptions{}, "-"+missedGrant)
		},
		"by filter": func(s *servertest.Stepper) error {
			_, err := v1.NewPermissionsServiceClient(s.Conn).DeleteRelationships(s.Context(), &v1.DeleteRelationshipsRequest{RelationshipFilter: viewers})
			return err
		},
		"by a replacement": func(s *servertest.Stepper) error {
			options := &pembav1.ReplaceOptions{Filters: []*v1.RelationshipFilter{viewers}, AllowDeletes: true}
			_, err := replaceWith(s.Context(), s.Harness, options, "folder:lost#viewer@user:cy")
			return err
		},
	}
	for how, deleteGrant := range deletes {
		for runs := range 3 {
			for _, touched := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s, runs=%d, touched=%t", how, runs, touched), func(t *testing.T) {
					s := startTenants(t, 4, bosFolders()...)
					detachment, _ := removeBesideDetachedFolder(s)
					var kept []string
					if touched {
						s.Write(missedGrant)
						kept = append(kept, missedGrant)
					}
					first := s.Replica.Head() + 1
					for range runs {
						s.Require(deleteGrant(s))
					}
					if runs > 0 {
						all := []*pembav1.RevisionRange{{First: uint64(first), Last: uint64(s.Replica.Head())}}
						s.Require(runUndo(t.Context(), s, &pembav1.UndoSelection{Revisions: all, Ineffective: true}))
					}
					s.Require(runUndo(t.Context(), s, detachment))
					requireOnlyKept(s, kept...)
				})
			}
		}
	}
}

func TestUndoCompletesOnlyARemovalThatStands(t *testing.T) {
	bos := &v1.RelationshipFilter{OptionalSubjectFilter: &v1.SubjectFilter{SubjectType: "user", OptionalSubjectId: "bo"}}
	const membership = "org:acme#member@user:bo"
	for name, c := range map[string]struct {
		before   string                 // is written before the removal's undo
		filter   *v1.RelationshipFilter // of that undo
		excluded []string               // from it
		byOne    bool                   // it names one of the removal's revisions, as a whole command
		undos    int                    // how often the latest undo is then undone itself
		after    string                 // is written last
		kept     bool
	}{
		"undone":                    {kept: true},
		"undone as a whole":         {byOne: true, kept: true},
		"undone for Bo alone":       {filter: bos, kept: true},
		"undone without another":    {excluded: []string{"user:cy"}, kept: true},
		"undone after a new invite": {before: membership},
		"undone but for a grant":    {before: "-folder:1#viewer@user:bo", kept: true},
		"undone, then left again":   {after: "-" + membership},
		"undone again":              {undos: 2, kept: true},
		"undone in part":            {filter: &v1.RelationshipFilter{ResourceType: "folder", OptionalResourceId: "1"}},
		"undone without Bo":         {excluded: []string{"user:bo"}},
		"undone for a leaver":       {before: "-org:globex#member@user:bo"},
		"undone with a conflict":    {before: "-" + membership},
		"redone, then invited":      {undos: 1, after: membership},
		"redone":                    {undos: 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := startTenants(t, 4, bosFolders()...)
			detachment, removal := removeBesideDetachedFolder(s)
			other := deleteByMistake(s, "folder:2#viewer@user:cy") // so that the undo always writes something
			if c.byOne {
				removal = &pembav1.UndoSelection{Revisions: removal.Revisions[:1], Whole: true}
			}
			removal.Revisions = append(removal.Revisions, other.Revisions...)
			if c.before != "" {
				s.Require(writeBulk(t.Context(), s, &pembav1.WriteBulkOptions{}, c.before))
			}
			removal.Filter = c.filter
			removal.ExcludedSubjects = c.excluded
			latest := removal
			for range 1 + c.undos {
				latest = listedChanges(s, func() error { return runUndo(t.Context(), s, latest) })
			}
			if c.after != "" {
				s.Require(writeBulk(t.Context(), s, &pembav1.WriteBulkOptions{}, c.after))
			}
			s.Require(runUndo(t.Context(), s, detachment))
			if stored := hasMissedGrant(s); stored != c.kept {
				t.Errorf("%s is stored: %t, want %t", missedGrant, stored, c.kept)
			}
		})
	}
}

func TestUndoCompletesARemovalThatItRedoes(t *testing.T) {
	s := startTenants(t, 4, bosFolders()...)
	detachment, removal := removeBesideDetachedFolder(s)
	readmission := listedChanges(s, func() error { return runUndo(t.Context(), s, removal) })
	detachment.Revisions = append(detachment.Revisions, readmission.Revisions...)
	s.Require(runUndo(t.Context(), s, detachment))
	requireOnlyKept(s)
}

func TestUndoneRemovalOfAGuestMustRestoreEveryGrant(t *testing.T) {
	lines := slices.DeleteFunc(bosFolders(), func(line string) bool { return line == "org:acme#member@user:bo" })
	for _, partly := range []bool{false, true} {
		s := startTenants(t, 4, lines...)
		detachment, removal := removeBesideDetachedFolder(s)
		if partly {
			removal.Revisions = []*pembav1.RevisionRange{{First: detachment.Revisions[0].First + 1}}
		}
		s.Require(runUndo(t.Context(), s, removal))
		s.Require(runUndo(t.Context(), s, detachment))
		if stored := hasMissedGrant(s); stored == partly {
			t.Errorf("only the first transaction undone: %t; %s is stored: %t", partly, missedGrant, stored)
		}
	}
}

// A range can name a removal that had nothing to delete, and so nothing to restore.
func TestUndoOfARangeLeavesARemovalWithoutEffect(t *testing.T) {
	s := startTenants(t, 4)
	detachment, _ := removeBesideDetachedFolder(s)
	first := detachment.Revisions[0].First + 1
	s.Write("folder:2#viewer@user:cy")
	later := []*pembav1.RevisionRange{{First: first, Last: uint64(s.Replica.Head())}}
	s.Require(runUndo(t.Context(), s, &pembav1.UndoSelection{Revisions: later}))
	s.Require(runUndo(t.Context(), s, detachment))
	if hasMissedGrant(s) {
		t.Errorf("%s is still stored", missedGrant)
	}
}

// The second removal finds nothing, so it looks like a repetition of the first, which was undone.
func TestUndoCompletesARemovalThatFollowsAnUndoneOne(t *testing.T) {
	s := startTenants(t, 4, "org:acme#member@user:bo")
	detachment, removal := removeBesideDetachedFolder(s)
	s.Require(runUndo(t.Context(), s, removal))
	s.Require(writeBulk(t.Context(), s, &pembav1.WriteBulkOptions{}, "-org:acme#member@user:bo"))
	s.Require(removeBoAsCommand(s))
	s.Require(runUndo(t.Context(), s, detachment))
	if hasMissedGrant(s) {
		t.Errorf("%s is still stored", missedGrant)
	}
}

// A member who rejoins does not get back the grant that the removal would have deleted.
func TestUndoCompletesTheRemovalOfAMemberWhoRejoined(t *testing.T) {
	s := startTenants(t, 4, bosFolders()...)
	detachment, _ := removeBesideDetachedFolder(s)
	for _, line := range bosFolders() {
		s.Write(line)
	}
	s.Require(runUndo(t.Context(), s, deleteByMistake(s, "folder:2#viewer@user:cy")))
	s.Require(runUndo(t.Context(), s, detachment))
	if hasMissedGrant(s) {
		t.Errorf("%s is still stored", missedGrant)
	}
}

// The undo of a job's mistakes names the removal by its range, and may even restore the membership.
func TestUndoThatSpansARemovalDoesNotUndoIt(t *testing.T) {
	for _, deleted := range []string{"folder:2#viewer@user:cy", "org:acme#member@user:bo"} {
		t.Run(deleted, func(t *testing.T) {
			s := startTenants(t, 4, append(bosFolders(), "folder:2#viewer@user:cy")...)
			detachment, _ := removeBesideDetachedFolder(s)
			s.Write("org:acme#member@user:bo")
			job := metadata.AppendToOutgoingContext(t.Context(), headers.OnBehalfOf, "job")
			s.Require(writeBulk(job, s, &pembav1.WriteBulkOptions{}, "-"+deleted))
			span := []*pembav1.RevisionRange{{First: detachment.Revisions[0].First + 1, Last: uint64(s.Replica.Head())}}
			s.Require(runUndo(t.Context(), s, &pembav1.UndoSelection{Revisions: span, Actor: "job"}))
			s.Require(runUndo(t.Context(), s, detachment))
			requireOnlyKept(s, "org:acme#member@user:bo")
		})
	}
}

// The undo of a detachment cannot delete a grant that is missing, so the undo of that delete must skip it.
func TestUndoSkipsAGrantThatARemovalMissed(t *testing.T) {
	const link = "team:lost#org@org:acme"
	const grant = "team:lost#member@user:bo" // a removal records it only for the teams that it finds
	const others = "team:lost#member@user:cy"
	for history, restored := range map[string]bool{
		"detach remove delete reattach":           false,
		"detach delete remove reattach":           false,
		"delete detach remove reattach":           false,
		"detach remove delete link":               false,
		"detach remove invite delete reattach":    false,
		"detach remove delete":                    true,
		"detach delete reattach":                  true,
		"detach remove link delete":               true,
		"detach remove grant delete reattach":     true,
		"detach remove reinstate delete reattach": true,
		"detach remove delete reattach reinstate": true,
	} {
		t.Run(history, func(t *testing.T) {
			s := startTenants(t, 4, append(bosFolders(), link, grant, others)...)
			var detachment, removal, mistake *pembav1.UndoSelection
			deleteNamed := func(lines ...string) *pembav1.UndoSelection {
				return listedChanges(s, func() error { return deleteByName(s, lines...) })
			}
			steps := map[string]func(){
				"detach":   func() { detachment = deleteNamed(link) },
				"remove":   func() { removal = listedChanges(s, func() error { return removeBoAsCommand(s) }) },
				"delete":   func() { mistake = deleteNamed(grant, others) },
				"reattach": func() { s.Require(runUndo(t.Context(), s, detachment)) },
				"reinstate": func() {
					removal.IncludeLeavers = true // the mistake may have cost him a grant since
					s.Require(runUndo(t.Context(), s, removal))
				},
				"link":   func() { s.Write(link) },
				"grant":  func() { s.Write(grant) },
				"invite": func() { s.Write("org:acme#member@user:bo") },
			}
			for step := range strings.FieldsSeq(history) {
				steps[step]()
			}
			plan, err := pembav1.NewChangeServiceClient(s.Conn).PlanUndo(t.Context(), &pembav1.PlanUndoRequest{Selection: mistake})
			s.Require(err)
			if summary := plan.Summary; !restored && (summary.Conflicted != 1 || len(summary.SubjectDeletions) != 1) {
				t.Errorf("the removal is not named as the one conflict: %v", summary)
			}
			s.Require(runUndo(t.Context(), s, mistake))
			stored := map[string]bool{}
			for _, r := range storedAtHead(s) {
				stored[r.String()] = true
			}
			if stored[grant] != restored || !stored[others] {
				t.Errorf("Bo is in the team: %t, want %t; Cy is: %t", stored[grant], restored, stored[others])
			}
		})
	}
}

func TestUndoSkipsAGrantOnAFolderThatHasReturned(t *testing.T) {
	s := startTenants(t, 4, bosFolders()...)
	detachment, _ := removeBesideDetachedFolder(s)
	mistake := listedChanges(s, func() error { return deleteByName(s, missedGrant) })
	s.Require(runUndo(t.Context(), s, detachment))
	s.Require(runUndo(t.Context(), s, mistake))
	requireOnlyKept(s)
}

// A removal keeps the grants on what another tenant shares, so it has not missed them.
func TestUndoRestoresAGrantThatARemovalKept(t *testing.T) {
	const grant = "folder:shared#viewer@user:bo"
	s := startTenants(t, 4, append(bosFolders(), "folder:shared#org@org:acme", "folder:shared#org@org:globex", grant)...)
	s.Require(removeBoAsCommand(s))
	mistake := listedChanges(s, func() error { return deleteByName(s, grant, "folder:shared#org@org:acme") })
	s.Require(runUndo(t.Context(), s, mistake))
	requireOnlyKept(s, grant)
}

// The mistake is a replacement that omits a folder's link, so the removal misses Bo's grant on it.
func TestUndoAfterARemovalAndAReplacement(t *testing.T) {
	const grant = "folder:lost#viewer@user:bo"
	for name, c := range map[string]struct {
		relation string // of the later replacement's filter
		kept     []string
	}{
		"another list keeps the grant": {"viewer", []string{grant}},
		"the mistake is repeated":      {"", nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := startTenants(t, 4, append(bosFolders(), "folder:lost#org@org:acme", grant)...)
			replace := func(relation string) error {
				filters := []*v1.RelationshipFilter{{ResourceType: "folder", OptionalResourceId: "lost", OptionalRelation: relation}}
				_, err := replaceWith(t.Context(), s.Harness, &pembav1.ReplaceOptions{Filters: filters, AllowDeletes: true}, grant)
				return err
			}
			mistake := listedChanges(s, func() error { return replace("") })
			confirmed := metadata.AppendToOutgoingContext(t.Context(), headers.AllowRemaining, "true")
			_, err := removeBo(confirmed, s, &pembav1.DeleteWithinRequest{})
			s.Require(err)
			s.Require(replace(c.relation))
			s.Require(runUndo(t.Context(), s, mistake))
			requireOnlyKept(s, c.kept...)
			if !s.MayView("folder:lost", "user:ana") {
				t.Error("the link is not restored")
			}
		})
	}
}

func TestRemovalIsRefusedBeforeItWrites(t *testing.T) {
	s := startTenants(t, 4, append(bosFolders(), "org:acme#owner@user:bo")...)
	s.Require(writeBulk(t.Context(), s, &pembav1.WriteBulkOptions{}, "-org:acme#owner@user:ana"))
	s.Write("folder:child#parent@folder:1")
	start := s.Replica.Head()
	_, err := removeBo(t.Context(), s, &pembav1.DeleteWithinRequest{})
	s.Fails(err, codes.FailedPrecondition, "first give org:acme another owner")
	stream, err := pembav1.NewTransactionServiceClient(s.Conn).DeleteWithin(t.Context(), &pembav1.DeleteWithinRequest{
		Membership: &pembav1.Membership{Member: servertest.Object(s, "folder:1"), Within: acme(s)},
	})
	s.Require(err)
	_, err = servertest.Drain(stream)
	s.Fails(err, codes.InvalidArgument, "is the parent of folder:child")
	if s.Replica.Head() != start {
		t.Error("something was written")
	}
}

func TestUndoTreatsARemovalAsAnOffboardingWithinTheTenant(t *testing.T) {
	s := startTenants(t, 4, bosFolders()...)
	mistake := deleteByMistake(s, "folder:0#banned@user:bo", "folder:3#viewer@user:bo", "folder:other#viewer@user:bo")
	_, err := removeBo(t.Context(), s, &pembav1.DeleteWithinRequest{})
	s.Require(err)
	plan, err := pembav1.NewChangeServiceClient(s.Conn).PlanUndo(t.Context(), &pembav1.PlanUndoRequest{Selection: mistake})
	s.Require(err)
	if deletions := plan.GetSummary().GetSubjectDeletions(); len(deletions) == 0 || deletions[0].Subject != "user:bo" {
		t.Errorf("the removal is not named as the deletion of a subject: %v", plan)
	}
	s.Require(runUndo(t.Context(), s, mistake))
	if s.MayView("folder:other", "user:bo") {
		t.Error("the record is by type, so the undo must also skip the grant in the other tenant")
	}
	s.Write("folder:other#viewer@user:bo")
	requireOnlyKept(s)
}

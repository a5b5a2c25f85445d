package pembaapi_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/cascademodel"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// TestDeletesMayGrant requires the flag wherever the reference finds that a delete gives access.
func TestDeletesMayGrant(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	s := &sequence{Stepper: startWithDeleteLimit(t, 1000, nil), Rand: random, names: [3]string{"rel0", "rel1", "rel2"}}
	gains, harmless := 0, 0
	for range testenv.Size(50, 1000) {
		s.rules = nil
		for range 3 {
			s.rules = append(s.rules, s.expression(2))
		}
		s.WriteSchema(s.schema())
		lines := s.randomLines(nil)
		s.Write(append(lines, s.randomLines(lines)...)...)
		stored := storedAtHead(s.Stepper)
		before := s.grantedBy(stored)
		for range 10 {
			name, plan, deletes := s.planRandomDelete(stored)
			after := s.grantedBy(slices.DeleteFunc(slices.Clone(stored), deletes))
			gained := slices.DeleteFunc(after, func(check string) bool { return slices.Contains(before, check) })
			switch {
			case len(gained) > 0 && !plan.DeletesMayGrant:
				t.Fatalf("%s gives %s, but its plan denies that\n%s\n%s", name, gained, s.schema(), stored)
			case len(gained) > 0:
				gains++
			case !plan.DeletesMayGrant && plan.Deleted > 0:
				harmless++
			}
		}
		for _, typeName := range []string{"doc", "group"} {
			s.Require(deleteWithDigest(liftingBans(t.Context()), s.Stepper, &v1.RelationshipFilter{ResourceType: typeName}, ""))
		}
	}
	t.Logf("%d deletes give access, and %d are reported as harmless", gains, harmless)
	if gains == 0 || harmless == 0 {
		t.Error("want some of each")
	}
}

// TestOnlyBannedGroupsMayGrant keeps one banned group from costing a comparison for every leaver.
func TestOnlyBannedGroupsMayGrant(t *testing.T) {
	s := &sequence{Stepper: startWithDeleteLimit(t, 1000, nil), names: [3]string{"viewer", "banned", "unused"}, rules: []string{"$0 - $1"}}
	s.WriteSchema(s.schema())
	s.Write("doc:a#viewer@group:staff#member", "group:staff#member@group:team#member", "group:team#member@group:staff#member", "group:team#member@user:ana",
		"doc:a#banned@group:outside#member", "group:outside#member@group:agency#member", "group:agency#member@user:eve")
	for _, r := range storedAtHead(s.Stepper) {
		if r.Subject.Type != "user" {
			continue
		}
		named, err := planOfWrite(s.Context(), s.Stepper, &pembav1.ProposedWrite{Updates: parseUpdates(s.Stepper, "-"+r.String())})
		s.Require(err)
		object, err := planOfWrite(s.Context(), s.Stepper, proposedObjectDelete("user", r.Subject.ID))
		s.Require(err)
		replacement := s.planReplacement(slices.DeleteFunc(storedAtHead(s.Stepper), func(other engine.Relationship) bool { return other == r }))
		for name, plan := range map[string]*pembav1.ChangePlan{"named": named, "object": object, "replacement": replacement} {
			// Without any relationship, Eve has no access that a ban could take away.
			if want := r.Subject.ID == "eve" && name != "object"; plan.DeletesMayGrant != want {
				t.Errorf("%s, %s: deletes_may_grant is %t, want %t", r, name, plan.DeletesMayGrant, want)
			}
		}
	}
}

func (s *sequence) grantedBy(stored []engine.Relationship) (checks []string) {
	reference, err := enginetest.World{Schema: s.schema(), Relationships: stored, Now: s.Clock.Now()}.Reference()
	s.Require(err)
	for _, user := range []string{"a", "b", "c"} {
		for _, doc := range []string{"a", "b"} {
			for i := range s.rules {
				q := enginetest.Question{Resource: engine.Object{Type: "doc", ID: doc}, Relation: fmt.Sprint("can", i)}
				q.Subject.Object = engine.Object{Type: "user", ID: user}
				if reference.Check(q.Resource, q.Relation, q.Subject) == enginetest.Yes {
					checks = append(checks, q.String())
				}
			}
		}
	}
	return checks
}

func (s *sequence) planRandomDelete(stored []engine.Relationship) (name string, _ *pembav1.ChangePlan, deletes func(engine.Relationship) bool) {
	one := stored[s.IntN(len(stored))]
	isOne := func(r engine.Relationship) bool { return r.Key() == one.Key() }
	ctx := liftingBans(s.Context())
	w := &pembav1.ProposedWrite{}
	switch s.IntN(7) {
	case 0:
		root := engine.Object{Type: "doc", ID: s.pick("a", "b", "c")}
		cascade := &pembav1.Cascade{Object: servertest.Object(s, root.String()), Relations: []string{"doc#parent"}}
		r, err := pembav1.NewAccessServiceClient(s.Conn).PlanWrite(ctx, &pembav1.PlanWriteRequest{Cascade: cascade})
		s.Require(err)
		return fmt.Sprint("the cascade from ", root), r.Cascade.Change, cascademodel.Deleted(stored, root, "doc#parent")
	case 1:
		return fmt.Sprint("a replacement without ", one), s.planReplacement(slices.DeleteFunc(slices.Clone(stored), isOne)), isOne
	case 2:
		w.Updates = parseUpdates(s.Stepper, "-"+one.Key().String())
	case 3:
		o := []engine.Object{one.Resource, one.Subject.Object}[s.IntN(2)]
		w = proposedObjectDelete(o.Type, o.ID)
	default:
		for range 1 + s.IntN(2) {
			w.Deletes = append(w.Deletes, s.randomFilter(stored[s.IntN(len(stored))]))
		}
	}
	plan, err := planOfWrite(ctx, s.Stepper, w)
	s.Require(err)
	return w.String(), plan, func(r engine.Relationship) bool {
		return len(w.Updates) > 0 && isOne(r) || slices.ContainsFunc(w.Deletes, func(f *v1.RelationshipFilter) bool {
			filter, err := apiconv.ToFilter(f)
			s.Require(err)
			return filter.Matches(&r)
		})
	}
}

func (s *sequence) randomFilter(match engine.Relationship) *v1.RelationshipFilter {
	f := &v1.RelationshipFilter{ResourceType: match.Resource.Type, OptionalRelation: s.pick("", "", "", match.Relation)}
	switch s.IntN(5) {
	case 0, 1:
		f.OptionalResourceId = match.Resource.ID
	case 2:
		f.OptionalResourceIdPrefix = match.Resource.ID
	case 3:
		f.OptionalSubjectFilter = &v1.SubjectFilter{SubjectType: match.Subject.Type, OptionalSubjectId: s.pick("", match.Subject.ID)}
	}
	return f
}

// planReplacement writes nothing, because it does not confirm the deletes.
func (s *sequence) planReplacement(kept []engine.Relationship) *pembav1.ChangePlan {
	var lines []string
	for _, r := range kept {
		lines = append(lines, r.String())
	}
	options := replacing("doc", "group")
	options.AllowDeletes = false
	r, err := replaceWith(s.Context(), s.Harness, options, lines...)
	s.Require(err)
	return r.Plan
}

func TestPlansAndDeletesStayInScope(t *testing.T) {
	s := servertest.StartScopeServer(t, nil, "one types=one/doc,user", "viewers types=one/doc,user writes=one/doc#viewer")
	s.Change("root", "one/doc:1#viewer@user:ana", "one/doc:1#editor@user:ana", "marker/doc:secret#marker_viewer@user:ana")
	head := s.Replica.Head()
	const (
		ana     = `optional_subject_filter { subject_type: "user" optional_subject_id: "ana" }`
		own     = `resource_type: "one/doc"`
		foreign = `resource_type: "marker/doc"`
		probe   = `{ operation: OPERATION_MUST_MATCH filter { ` + foreign + ` } }`
	)
	refused := func(key, method, request string) {
		t.Helper()
		responses, err := s.Ask(key, method, request)
		if status.Code(err) != codes.PermissionDenied || strings.Contains(err.Error(), "secret") || s.Replica.Head() != head {
			t.Errorf("%s %s: got %v and %v, want a refusal that reveals and writes nothing", method, request, responses, err)
		}
	}
	for _, filter := range []string{foreign, foreign + ana, ana, `optional_relation: "marker_viewer"`, `optional_resource_id_prefix: "s"`} {
		refused("one", "/PlanWrite", "write { deletes { "+filter+" } }")
		refused("one", "/PlanWrite", "write { deletes { "+own+" } deletes { "+filter+" } }")
		refused("one", "/DeleteMatching", "delete { relationship_filter { "+filter+" } }")
		refused("one", "/DeleteMatching", "delete { relationship_filter { "+filter+" } } expected_digest: 'wrong'") // PLAN_CHANGED has counts
	}
	refused("one", "/PlanWrite", "write { "+servertest.TouchText("marker/doc:1#marker_viewer@user:ana")+"}")
	refused("one", "/PlanWrite", "write { moves { "+foreign+" from: 'marker_viewer' to: 'marker_parent' } }")
	refused("one", "/PlanWrite", "write { "+proposedObjectDelete("user", "ana").String()+" }")
	refused("one", "/PlanWrite", "cascade { object { object_type: 'marker/doc' object_id: '1' } relations: 'marker/doc#marker_parent' }")
	refused("one", "/DeleteMatching", "delete { relationship_filter { "+own+" } optional_preconditions "+probe+" }")
	refused("viewers", "/DeleteMatching", "delete { relationship_filter { "+own+" } }")
	refused("viewers", "/DeleteMatching", "delete { relationship_filter { "+own+" } } expected_digest: 'wrong'")

	plan := s.Must("one", "/PlanWrite", "write { deletes { "+own+ana+" } }")[0].(*pembav1.PlanWriteResponse).Plan
	if plan.Deleted != 2 || strings.Contains(plan.String(), "marker") {
		t.Errorf("the plan is %v, want the two relationships of one/doc", plan)
	}
	s.Must("one", "/DeleteMatching", fmt.Sprintf("delete { relationship_filter { %s } } expected_digest: %q", own+ana, plan.Digest))
	if got := fmt.Sprint(storedAtHead(&servertest.Stepper{Harness: s.Harness})); got != "[marker/doc:secret#marker_viewer@user:ana]" {
		t.Errorf("the delete leaves %s", got)
	}
}

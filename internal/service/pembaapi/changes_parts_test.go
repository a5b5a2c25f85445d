package pembaapi_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// These unsafe parts are too rare for TestUndoEqualsReplay.

const eveViews, eveIsBanned = "document:a#viewer@user:eve", "document:a#banned@user:eve"

func unsafePartOf(s *servertest.Stepper, selection *pembav1.UndoSelection) *pembav1.UnsafeUndo {
	s.Helper()
	r, err := pembav1.NewChangeServiceClient(s.Conn).PlanUndo(s.Context(), &pembav1.PlanUndoRequest{Selection: selection})
	s.Require(err)
	return r.Summary.Unsafe
}

// The mistake deleted a grant. It then wrote a ban twice, and lifted it.
func TestSafeSelectionIncludesIneffectiveRevisions(t *testing.T) {
	for name, filter := range map[string]*v1.RelationshipFilter{"range": nil, "filter": {ResourceType: "document", OptionalRelation: "viewer"}} {
		t.Run(name, func(t *testing.T) {
			s := startWithDeleteLimit(t, 100, nil)
			s.WriteSchema(confirmedSchema)
			selection := deleteByMistake(s, eveViews)
			for _, line := range []string{eveIsBanned, eveIsBanned, "-" + eveIsBanned} {
				s.Require(writeBulk(t.Context(), s, &pembav1.WriteBulkOptions{}, line))
			}
			selection.Revisions[0].Last = uint64(s.Replica.Head())
			selection.Filter = filter
			safe := unsafePartOf(s, selection).GetSafeSelection()
			if safe == nil {
				t.Fatal("no safe selection is offered")
			}
			if filter != nil { // --ineffective can reverse a revocation, so only its own conflict suggests it
				safe = unsafePartOf(s, safe).GetSafeSelection()
			}
			s.Require(runUndo(t.Context(), s, safe))
			if got := readState(s, s.Replica.Head()).lines(); !slices.Equal(got, []string{eveViews}) {
				t.Errorf("the safe selection %v leaves %s", safe, got)
			}
		})
	}
}

// The selections that an undo suggests must not reverse the revocation of Eve's grant.
func TestSuggestedSelectionKeepsRevocation(t *testing.T) {
	const job, otherJob, hr = 0, 1, 2
	const anaViews, anaIsBanned = "document:b#viewer@user:ana", "document:b#banned@user:ana"
	const boViews, cyViews = "document:c#viewer@user:bo", "document:b#viewer@user:cy"
	type deletion struct {
		actor int
		lines []string
	}
	mistake := deletion{job, []string{anaViews, anaIsBanned, boViews, eveViews}}
	viewers := &v1.RelationshipFilter{ResourceType: "document", OptionalRelation: "viewer"}
	viewersOfB := &v1.RelationshipFilter{ResourceType: "document", OptionalResourceId: "b", OptionalRelation: "viewer"}
	for name, c := range map[string]struct {
		filter  *v1.RelationshipFilter
		history []deletion
	}{
		"by another actor, beside a retry":   {nil, []deletion{mistake, {job, []string{anaIsBanned}}, {hr, []string{eveViews}}}},
		"by the same actor":                  {viewers, []deletion{mistake, {job, []string{eveViews}}}},
		"outside the filter":                 {viewersOfB, []deletion{{job, []string{anaViews, anaIsBanned, boViews}}, {hr, []string{eveViews}}, {otherJob, []string{cyViews}}}},
		"alone after another actor's change": {viewersOfB, []deletion{mistake, {otherJob, []string{cyViews}}, {hr, []string{eveIsBanned}}, {job, []string{eveViews}}}},
	} {
		t.Run(name, func(t *testing.T) {
			callers, withKeys := servertest.TeamKeys(t, "", "", "")
			s := startWithDeleteLimit(t, 100, withKeys)
			_, err := s.Schemas.WriteSchema(callers[hr], &v1.WriteSchemaRequest{Schema: confirmedSchema})
			s.Require(err)
			s.Require(writeBulk(callers[hr], s, &pembav1.WriteBulkOptions{}, anaViews, anaIsBanned, boViews, cyViews, eveViews, eveIsBanned))
			revisions := &pembav1.RevisionRange{First: uint64(s.Replica.Head() + 1)}
			for _, d := range c.history {
				var lines []string
				for _, line := range d.lines {
					lines = append(lines, "-"+line)
				}
				s.Require(writeBulk(callers[d.actor], s, &pembav1.WriteBulkOptions{}, lines...))
			}
			revisions.Last = uint64(s.Replica.Head())
			selection := &pembav1.UndoSelection{Revisions: []*pembav1.RevisionRange{revisions}, Filter: c.filter}
			plan, err := pembav1.NewChangeServiceClient(s.Conn).PlanUndo(callers[hr], &pembav1.PlanUndoRequest{Selection: selection})
			s.Require(err)
			for _, conflict := range plan.Summary.Conflicts {
				if conflict.Ineffective && conflict.Actor != jobActor {
					t.Errorf("%v is reported as a possible repetition", conflict)
				}
			}
			safe := plan.Summary.Unsafe.GetSafeSelection()
			if c.filter == nil { // only this flag is left to suggest
				safe = &pembav1.UndoSelection{Revisions: selection.Revisions, Ineffective: true}
			}
			s.Require(runUndo(callers[hr], s, safe))
			got := slices.DeleteFunc(readState(s, s.Replica.Head()).lines(), func(line string) bool { return line == eveIsBanned })
			if want := []string{anaIsBanned, anaViews, cyViews, boViews}; !slices.Equal(got, want) {
				t.Errorf("the safe selection %v leaves %s, want %s", safe, got, want)
			}
		})
	}
}

// The first call of the import changes nothing, so it is not listed, but it covers the ban.
func TestPartIsSafeBesideAnIneffectiveCall(t *testing.T) {
	s := startWithDeleteLimit(t, 100, nil)
	s.WriteSchema(confirmedSchema)
	s.Write("document:z#banned@user:bo")
	selection := deleteByMistake(s, eveViews, eveIsBanned)
	options := &pembav1.WriteBulkOptions{BatchSize: 1}
	lines := []string{"-" + eveIsBanned, "-document:z#banned@user:bo"}
	s.Fails(writeBulk(interrupted(t.Context(), s, 2), s, options, lines...), codes.Canceled, "")
	repetition := listedChanges(s, func() error { return writeBulk(t.Context(), s, options, lines...) })
	if len(repetition.Revisions) != 1 {
		t.Fatalf("the repetition has the revisions %v, want the only change of the import", repetition.Revisions)
	}
	selection.Revisions = append(selection.Revisions, repetition.Revisions...)
	s.Require(runUndo(t.Context(), s, selection))
	if s.MayView("document:a", "user:eve") {
		t.Error("Eve may view, which she could neither without the undo nor without both commands")
	}
}

// The mistake deleted a grant and shortened a ban. Restoring only the grant is harmless just until
// that ban expires.
func TestPartIsSafeAfterAnExpiration(t *testing.T) {
	s := startWithDeleteLimit(t, 100, nil)
	s.WriteSchema(`use expiration
		definition user {}
		definition document {
			relation viewer: user
			relation banned: user | user with expiration
			permission view = viewer - banned
		}`)
	s.Write("document:a#viewer@user:eve", "document:a#banned@user:eve")
	end := s.Clock.Now().Add(time.Second)
	selection := listedChanges(s, func() error {
		shortened := fmt.Sprintf("document:a#banned@user:eve[expiration:%s]", end.Format(time.RFC3339))
		return writeBulk(t.Context(), s, &pembav1.WriteBulkOptions{}, "-document:a#viewer@user:eve", shortened)
	})
	selection.Filter = &v1.RelationshipFilter{ResourceType: "document", OptionalRelation: "viewer"}
	s.Require(runUndo(t.Context(), s, selection))
	s.Clock.Set(end.Add(time.Second))
	s.Write("document:b#viewer@user:ana") // checks use the time of their revision
	if s.MayView("document:a", "user:eve") {
		t.Error("Eve may view, which she could neither without the undo nor after the whole undo")
	}
}

// A cascade covers Eve's missing grant, and is undone before the mistake that deleted that grant.
func TestUndoneCascadeDecidesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		selection *pembav1.UndoSelection
		restores  bool
	}{
		"by number":         {&pembav1.UndoSelection{}, true},
		"whole":             {&pembav1.UndoSelection{Whole: true}, true},
		"with a filter":     {&pembav1.UndoSelection{Filter: &v1.RelationshipFilter{ResourceType: "document", OptionalRelation: "parent"}}, false},
		"with an exclusion": {&pembav1.UndoSelection{ExcludedSubjects: []string{"user:eve"}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := startWithDeleteLimit(t, 100, nil)
			s.WriteSchema(confirmedSchema)
			s.Write("document:a#parent@document:root")
			mistake := deleteByMistake(s, eveViews)
			c.selection.Revisions = listedChanges(s, func() error { return cascadeWithDigest(s, "", "document:root", "document#parent") }).Revisions
			s.Require(runUndo(t.Context(), s, c.selection))
			s.Require(runUndo(t.Context(), s, mistake))
			if got := readState(s, s.Replica.Head()).lines(); slices.Contains(got, eveViews) != c.restores {
				t.Errorf("the undos leave %s; Eve's grant should be restored: %t", got, c.restores)
			}
		})
	}
}

func TestDeploymentsAreUndoneNewestFirst(t *testing.T) {
	const ana, bo = "document:a#viewer@user:ana", "document:a#viewer@user:bo"
	for i, second := range slices.Repeat([][]string{{ana, bo}, {bo, eveViews}, {eveViews}}, 2) {
		s := startWithDeleteLimit(t, 100, nil)
		s.WriteSchema(confirmedSchema)
		s.Write(ana)
		deploy := func(lines ...string) *pembav1.UndoSelection {
			return listedChanges(s, func() error {
				options := &pembav1.ReplaceOptions{Filters: []*v1.RelationshipFilter{{ResourceType: "document", OptionalResourceId: "a"}}, AllowDeletes: true}
				_, err := replaceWith(t.Context(), s.Harness, options, lines...)
				return err
			})
		}
		first := deploy(bo)
		newest := deploy(second...)
		if i%2 == 1 { // an attempt in the wrong order must do no harm
			s.Require(runUndo(t.Context(), s, first))
		}
		s.Require(runUndo(t.Context(), s, newest))
		s.Require(runUndo(t.Context(), s, first))
		if got := readState(s, s.Replica.Head()).lines(); !slices.Equal(got, []string{ana}) {
			t.Errorf("with %s as the second deployment, the undos leave %s", second, got)
		}
	}
}

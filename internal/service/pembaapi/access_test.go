package pembaapi_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// A plan neither fills the cache of live answers nor reads it.
func TestPlanBesideChecks(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema(servertest.ComparedSchema)
	h.Write("group:eng#member@user:ana", "group:eng#member@user:bo", "document:a#viewer@group:eng#member", "document:a#banned@user:bo")
	plan := func() {
		r := servertest.PlanOf("banned")
		r.Explain = true
		found, summary := h.CompareAccess(r)
		if !summary.GetComplete() || len(found) != 2 || found[0].Kind != pembav1.AccessDifference_KIND_LOST || found[1].Kind != pembav1.AccessDifference_KIND_GAINED {
			t.Errorf("got %v, %v; want a loss and a gain", found, summary)
		}
		for _, d := range found {
			if d.ExplanationBefore.GetPermissionship() != d.Before || d.ExplanationAfter.GetPermissionship() != d.After || len(d.GrantedBy) == 0 {
				t.Errorf("the explanations do not match: %v", d)
			}
		}
	}
	check := func() {
		if !h.MayView("document:a", "user:ana") || h.MayView("document:a", "user:bo") {
			t.Error("a live answer changed")
		}
	}
	plan()
	var both sync.WaitGroup
	for _, f := range []func(){plan, check} {
		both.Go(func() {
			for range 50 {
				f()
			}
		})
	}
	both.Wait()
	plan()
	check()
}

func TestCompareAccessAuthors(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema(servertest.ComparedSchema)
	const viewer, ban = "document:a#viewer@user:ana", "document:a#banned@user:ana"
	written := h.Revision(h.Write(viewer+"[expiration:2200-01-01T00:00:00Z]", ban))
	revisionIn := func(e *pembav1.ExplainResponse) (revision uint64) {
		for _, s := range e.GetSteps() {
			if s.Relationship.GetRelation() == "viewer" {
				revision = max(revision, s.Written.GetRevision())
			}
		}
		return revision
	}
	updates := []*v1.RelationshipUpdate{
		{Operation: v1.RelationshipUpdate_OPERATION_DELETE, Relationship: servertest.Relationship(t, ban)},
		{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: servertest.Relationship(t, viewer)}, // nobody has written this version
	}
	for i, after := range []uint64{written, 0} {
		found, _ := h.CompareAccess(&pembav1.CompareAccessRequest{Explain: true, After: &pembav1.CompareAccessRequest_Write{Write: &pembav1.ProposedWrite{Updates: updates[:i+1]}}})
		if len(found) != 1 || revisionIn(found[0].ExplanationBefore) != written || revisionIn(found[0].ExplanationAfter) != after {
			t.Errorf("got %v, want the revisions %d and %d", found, written, after)
		}
	}
}

func TestCompareAccessAtLimit(t *testing.T) {
	h := servertest.Start(t, func(c *server.Config) { c.Limits.Engine.CandidateBytes = 20_000 })
	h.WriteSchema(servertest.ComparedSchema)
	h.Write("document:a#banned@user:ana", "document:b#banned@user:ana")
	var groups []string
	for i := range 200 {
		groups = append(groups, fmt.Sprintf("document:b#viewer@group:g%d#member", i))
	}
	h.Write(groups...)
	r := servertest.PlanOf("viewer + banned")
	found, first := h.CompareAccess(r)
	if len(found) != 1 || first.GetComplete() || !strings.Contains(first.GetLimit(), "document:b") {
		t.Fatalf("got %v, %v; want one difference and a limit at document:b", found, first)
	}
	h.Write("document:aa#banned@user:ana")
	r.Cursor = first.Cursor
	if found, next := h.CompareAccess(r); len(found) > 0 || next.GetComplete() || next.GetCursor() != first.Cursor {
		t.Errorf("got %v, %v; want the same place at the same revision", found, next)
	}
}

func TestCompareRevisionsAtTheirTimes(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema(servertest.ComparedSchema)
	write := func(text string) *v1.Consistency {
		return &v1.Consistency{Requirement: &v1.Consistency_AtExactSnapshot{AtExactSnapshot: &v1.ZedToken{Token: h.Write(text)}}}
	}
	from := write("document:a#viewer@user:ana[expiration:" + servertest.StartOfTime.Add(time.Second).Format(time.RFC3339) + "]")
	h.Clock.Set(servertest.StartOfTime.Add(2 * time.Second))
	to := write("group:other#member@user:bo")
	write("document:a#viewer@user:ana") // no expiration remains at the newest revision
	found, _ := h.CompareAccess(&pembav1.CompareAccessRequest{Consistency: from, After: &pembav1.CompareAccessRequest_Revision{Revision: to}})
	if len(found) != 1 || found[0].Kind != pembav1.AccessDifference_KIND_LOST {
		t.Errorf("got %v, want the loss by expiration", found)
	}
}

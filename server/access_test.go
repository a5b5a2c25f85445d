package server_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const comparedSchema = `use expiration
definition user {}
definition group {
	relation member: user
}
definition document {
	relation viewer: user | user with expiration | group#member
	relation banned: user
	permission view = viewer - banned
}`

func planOf(view string) *pembav1.CompareAccessRequest {
	text := strings.Replace(comparedSchema, "viewer - banned", view, 1)
	return &pembav1.CompareAccessRequest{After: &pembav1.CompareAccessRequest_Schema{Schema: &pembav1.ProposedSchema{Text: text}}}
}

// compareAccess may be called from any goroutine.
func (h *harness) compareAccess(r *pembav1.CompareAccessRequest) (found []*pembav1.AccessDifference, summary *pembav1.AccessSummary) {
	stream, err := pembav1.NewAccessServiceClient(h.conn).CompareAccess(h.Context(), r)
	for err == nil {
		var m *pembav1.CompareAccessResponse
		if m, err = stream.Recv(); err == nil {
			found, summary = append(found, m.Differences...), m.Summary
		}
	}
	if summary == nil {
		h.Errorf("no summary: %v", err)
	}
	return found, summary
}

func (h *harness) mayView(document, user string) bool {
	r, err := h.permissions.CheckPermission(h.Context(), &v1.CheckPermissionRequest{Resource: object(h, document), Permission: "view", Subject: subject(h, user)})
	if err != nil {
		h.Error(err)
	}
	return r.GetPermissionship() == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION
}

// A plan neither fills the cache of live answers nor reads it.
func TestPlanBesideChecks(t *testing.T) {
	h := start(t, nil)
	h.writeSchema(comparedSchema)
	h.write("group:eng#member@user:ana", "group:eng#member@user:bo", "document:a#viewer@group:eng#member", "document:a#banned@user:bo")
	plan := func() {
		r := planOf("banned")
		r.Explain = true
		found, summary := h.compareAccess(r)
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
		if !h.mayView("document:a", "user:ana") || h.mayView("document:a", "user:bo") {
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
	h := start(t, nil)
	h.writeSchema(comparedSchema)
	const viewer, ban = "document:a#viewer@user:ana", "document:a#banned@user:ana"
	written := h.revision(h.write(viewer+"[expiration:2200-01-01T00:00:00Z]", ban))
	revisionIn := func(e *pembav1.ExplainResponse) (revision uint64) {
		for _, s := range e.GetSteps() {
			if s.Relationship.GetRelation() == "viewer" {
				revision = max(revision, s.Written.GetRevision())
			}
		}
		return revision
	}
	updates := []*v1.RelationshipUpdate{
		{Operation: v1.RelationshipUpdate_OPERATION_DELETE, Relationship: relationship(t, ban)},
		{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: relationship(t, viewer)}, // nobody has written this version
	}
	for i, after := range []uint64{written, 0} {
		found, _ := h.compareAccess(&pembav1.CompareAccessRequest{Explain: true, After: &pembav1.CompareAccessRequest_Write{Write: &pembav1.ProposedWrite{Updates: updates[:i+1]}}})
		if len(found) != 1 || revisionIn(found[0].ExplanationBefore) != written || revisionIn(found[0].ExplanationAfter) != after {
			t.Errorf("got %v, want the revisions %d and %d", found, written, after)
		}
	}
}

func TestCompareAccessAtLimit(t *testing.T) {
	h := start(t, func(c *server.Config) { c.Limits.Engine.CandidateBytes = 20_000 })
	h.writeSchema(comparedSchema)
	h.write("document:a#banned@user:ana", "document:b#banned@user:ana")
	var groups []string
	for i := range 200 {
		groups = append(groups, fmt.Sprintf("document:b#viewer@group:g%d#member", i))
	}
	h.write(groups...)
	r := planOf("viewer + banned")
	found, first := h.compareAccess(r)
	if len(found) != 1 || first.GetComplete() || !strings.Contains(first.GetLimit(), "document:b") {
		t.Fatalf("got %v, %v; want one difference and a limit at document:b", found, first)
	}
	h.write("document:aa#banned@user:ana")
	r.Cursor = first.Cursor
	if found, next := h.compareAccess(r); len(found) > 0 || next.GetComplete() || next.GetCursor() != first.Cursor {
		t.Errorf("got %v, %v; want the same place at the same revision", found, next)
	}
}

func TestCompareRevisionsAtTheirTimes(t *testing.T) {
	h := start(t, nil)
	h.writeSchema(comparedSchema)
	write := func(text string) *v1.Consistency {
		return &v1.Consistency{Requirement: &v1.Consistency_AtExactSnapshot{AtExactSnapshot: &v1.ZedToken{Token: h.write(text)}}}
	}
	from := write("document:a#viewer@user:ana[expiration:" + startOfTime.Add(time.Second).Format(time.RFC3339) + "]")
	h.clock.set(startOfTime.Add(2 * time.Second))
	to := write("group:other#member@user:bo")
	write("document:a#viewer@user:ana") // no expiration remains at the newest revision
	found, _ := h.compareAccess(&pembav1.CompareAccessRequest{Consistency: from, After: &pembav1.CompareAccessRequest_Revision{Revision: to}})
	if len(found) != 1 || found[0].Kind != pembav1.AccessDifference_KIND_LOST {
		t.Errorf("got %v, want the loss by expiration", found)
	}
}

// BenchmarkCompareAccess finds 1,000 differences among 100,000 documents with 1,000 viewers each.
func BenchmarkCompareAccess(b *testing.B) {
	h := start(b, nil)
	h.writeSchema(comparedSchema)
	var all []string
	for i := range 100_000 {
		all = append(all, fmt.Sprintf("group:g%d#member@user:u%d", i/1000, i), fmt.Sprintf("document:d%d#viewer@group:g%d#member", i, i/1000))
		if i%100 == 0 {
			all = append(all, fmt.Sprintf("document:d%d#banned@user:u%d", i, i))
		}
	}
	h.write(all...)
	join := &pembav1.ProposedWrite{Updates: []*v1.RelationshipUpdate{{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: relationship(b, "group:g7#member@user:new")}}}
	for name, r := range map[string]*pembav1.CompareAccessRequest{"plan": planOf("viewer + banned"), "membership": {After: &pembav1.CompareAccessRequest_Write{Write: join}}} {
		b.Run(name, func(b *testing.B) {
			var waits []time.Duration
			tick := time.NewTicker(5 * time.Millisecond)
			defer tick.Stop()
			for b.Loop() {
				done := make(chan *pembav1.AccessSummary, 1)
				go func() { _, s := h.compareAccess(r); done <- s }()
				for running := true; running; running = len(done) == 0 {
					<-tick.C
					began := time.Now()
					h.mayView("document:d1", "user:u1")
					waits = append(waits, time.Since(began))
				}
				if s := <-done; len(s.GetPermissions()) != 1 || s.Permissions[0].Gained != 1000 {
					b.Fatalf("got %v, want 1,000 gains", s)
				}
			}
			slices.Sort(waits)
			b.ReportMetric(waits[len(waits)*99/100].Seconds()*1000, "check-p99-ms")
		})
	}
}

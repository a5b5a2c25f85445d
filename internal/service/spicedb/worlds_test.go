package spicedb_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// TestWorlds imports random worlds through the API, and compares checks, bulk
// checks and lookups with the reference evaluator.
func TestWorlds(t *testing.T) {
	// Worlds can be deeper than requests may go.
	h := servertest.Start(t, func(c *server.Config) { c.Limits.Engine.Depth = 1000 })
	asked := map[enginetest.Outcome]int{}
	worlds := testenv.Size(15, worldsAsked)
	for seed := uint64(1); seed <= uint64(worlds); seed++ {
		w := &servertest.World{Harness: h, World: enginetest.NewWorld(seed)}
		if seed%3 == 0 {
			w.World = enginetest.NewFailingWorld(seed)
		}
		if err := askWorld(w, asked); err != nil {
			t.Fatalf("%v\n\nin this world:\n%s", err, w)
		}
	}
	outcomes := []enginetest.Outcome{enginetest.No, enginetest.Conditional, enginetest.Yes, enginetest.Failed}
	for _, o := range testenv.Size(outcomes[:3], outcomes) { // no caveat fails in the first worlds
		if asked[o] < worlds/2 {
			t.Errorf("only %d questions had the answer %s", asked[o], o)
		}
	}
}

func askWorld(w *servertest.World, asked map[enginetest.Outcome]int) error {
	var err error
	if w.Ref, err = w.Reference(); err != nil {
		return err
	}
	w.Clock.Set(w.Now)
	w.WriteSchema(w.Schema)
	if w.Seed%4 == 0 {
		defer supplyAsContextual(w)()
	}
	if err := w.ImportAll(); err != nil {
		return err
	}
	for _, ask := range []func(*servertest.World, map[enginetest.Outcome]int) error{compareChecks, compareBulkCheck, compareLookups} {
		if err := ask(w, asked); err != nil {
			return err
		}
	}
	return w.Wipe()
}

func compareChecks(w *servertest.World, asked map[enginetest.Outcome]int) error {
	for i, q := range w.Questions {
		resp, err := w.Permissions.CheckPermission(context.Background(), &v1.CheckPermissionRequest{
			Consistency: &v1.Consistency{Requirement: &v1.Consistency_FullyConsistent{FullyConsistent: true}},
			Resource:    servertest.Object(w.TB, q.Resource.String()), Permission: q.Relation, Subject: servertest.Subject(w.TB, q.Subject.String()),
			Context: servertest.ToStruct(w.TB, w.World.Context), WithTracing: i%4 == 0,
		})
		got, err := servertest.Outcome(resp.GetPermissionship(), err)
		if err != nil {
			return fmt.Errorf("%s: %w", q, err)
		}
		want := w.Ref.Check(q.Resource, q.Relation, q.Subject)
		if got != want {
			return fmt.Errorf("%s: %s, want %s", q, got, want)
		}
		if i%4 == 0 && resp != nil && resp.DebugTrace.GetCheck().GetPermission() != q.Relation {
			return fmt.Errorf("%s: the trace is of %s", q, resp.DebugTrace.GetCheck().GetPermission())
		}
		asked[got]++
	}
	return nil
}

// compareBulkCheck asks all questions in one request.
func compareBulkCheck(w *servertest.World, _ map[enginetest.Outcome]int) error {
	r := &v1.CheckBulkPermissionsRequest{}
	for _, q := range w.Questions {
		item := &v1.CheckBulkPermissionsRequestItem{
			Resource: servertest.Object(w.TB, q.Resource.String()), Permission: q.Relation, Subject: servertest.Subject(w.TB, q.Subject.String()),
			Context: servertest.ToStruct(w.TB, w.World.Context),
		}
		r.Items = append(r.Items, item)
	}
	resp, err := w.Permissions.CheckBulkPermissions(context.Background(), r)
	if err != nil {
		return err
	}
	for i, q := range w.Questions {
		pair := resp.Pairs[i]
		got, err := servertest.Outcome(pair.GetItem().GetPermissionship(), status.FromProto(pair.GetError()).Err())
		if err != nil {
			return fmt.Errorf("in bulk: %s: %w", q, err)
		}
		if want := w.Ref.Check(q.Resource, q.Relation, q.Subject); got != want {
			return fmt.Errorf("in bulk: %s: %s, want %s", q, got, want)
		}
	}
	return nil
}

// compareLookups looks up the resources of each question's subject in pages, and the
// subjects of its resource.
func compareLookups(w *servertest.World, _ map[enginetest.Outcome]int) error {
	for i, q := range w.Questions {
		if i%8 != 0 {
			continue
		}
		if err := compareLookupResources(w, q); err != nil {
			return fmt.Errorf("looking up resources for %s: %w", q, err)
		}
		if err := compareLookupSubjects(w, q); err != nil {
			return fmt.Errorf("looking up subjects for %s: %w", q, err)
		}
	}
	return nil
}

// compareLookupResources compares a lookup with pages of two results with the reference
// evaluator.
func compareLookupResources(w *servertest.World, q enginetest.Question) error {
	want, open := map[string]enginetest.Outcome{}, false
	for _, id := range w.Ref.Objects(q.Resource.Type) {
		switch o := w.Ref.Check(engine.Object{Type: q.Resource.Type, ID: id}, q.Relation, q.Subject); o {
		case enginetest.Cycle:
			return nil // the lookup has no answer either if it reaches this resource
		case enginetest.Failed:
			open = true // reported by the last page
		case enginetest.No:
		default:
			want[id] = o
		}
	}
	got, last := map[string]enginetest.Outcome{}, ""
	r := &v1.LookupResourcesRequest{
		ResourceObjectType: q.Resource.Type, Permission: q.Relation, Subject: servertest.Subject(w.TB, q.Subject.String()),
		Context: servertest.ToStruct(w.TB, w.World.Context), OptionalLimit: 2,
	}
	for more := true; more; {
		stream, err := w.Permissions.LookupResources(context.Background(), r)
		if err != nil {
			return err
		}
		page, err := servertest.Drain(stream)
		if err != nil && (!open || !servertest.CaveatFailed(err)) {
			return err
		}
		open = open && err == nil
		for _, found := range page {
			if found.ResourceObjectId <= last {
				return fmt.Errorf("%s comes after %s", found.ResourceObjectId, last)
			}
			last = found.ResourceObjectId
			got[last], r.OptionalCursor = foundOutcome(found.Permissionship), found.AfterResultCursor
		}
		more = len(page) == 2
	}
	if !maps.Equal(got, want) || open {
		return fmt.Errorf("found %v, want %v; one without an answer was kept quiet: %v", got, want, open)
	}
	return nil
}

func foundOutcome(p v1.LookupPermissionship) enginetest.Outcome {
	if p == v1.LookupPermissionship_LOOKUP_PERMISSIONSHIP_CONDITIONAL_PERMISSION {
		return enginetest.Conditional
	}
	return enginetest.Yes
}

// compareLookupSubjects checks that every subject in the results has the permission, and
// that the results include the subject of the question, directly or through the
// wildcard.
func compareLookupSubjects(w *servertest.World, q enginetest.Question) error {
	if w.Ref.Check(q.Resource, q.Relation, q.Subject) == enginetest.Cycle {
		return nil
	}
	r := &v1.LookupSubjectsRequest{
		Resource: servertest.Object(w.TB, q.Resource.String()), Permission: q.Relation, Context: servertest.ToStruct(w.TB, w.World.Context),
		SubjectObjectType: q.Subject.Type, OptionalSubjectRelation: q.Subject.Relation,
	}
	stream, err := w.Permissions.LookupSubjects(context.Background(), r)
	if err != nil {
		return err
	}
	results, err := servertest.Drain(stream)
	if status.Code(err) == codes.FailedPrecondition && strings.Contains(err.Error(), "form a cycle") || servertest.CaveatFailed(err) {
		return nil
	}
	if err != nil {
		return err
	}
	pages, err := subjectsByPage(context.Background(), w.Permissions, r, 2)
	if err != nil || len(pages) != len(results) {
		return fmt.Errorf("%d results by page, %d at once, %w", len(pages), len(results), err)
	}
	found, wildcard := enginetest.No, enginetest.No
	for _, r := range results {
		if page := pages[r.Subject.SubjectObjectId]; page == nil || !proto.Equal(page.Subject, r.Subject) || len(page.ExcludedSubjects) != len(r.ExcludedSubjects) {
			return fmt.Errorf("%s is found as %v by page", r.Subject, page)
		}
		id, o := r.Subject.SubjectObjectId, foundOutcome(r.Subject.Permissionship)
		if id == engine.Wildcard {
			wildcard = o
			if slices.ContainsFunc(r.ExcludedSubjects, func(x *v1.ResolvedSubject) bool { return x.SubjectObjectId == q.Subject.ID }) {
				wildcard = enginetest.No
			}
			continue
		}
		s := engine.Subject{Object: engine.Object{Type: q.Subject.Type, ID: id}, Relation: q.Subject.Relation}
		if want := w.Ref.Check(q.Resource, q.Relation, s); o != want {
			return fmt.Errorf("%s is found as %s, want %s", s, o, want)
		}
		if id == q.Subject.ID {
			found = o
		}
	}
	if want := w.Ref.Check(q.Resource, q.Relation, q.Subject); found != want && wildcard != want {
		return fmt.Errorf("found as %s, by the wildcard as %s, want %s", found, wildcard, want)
	}
	return nil
}

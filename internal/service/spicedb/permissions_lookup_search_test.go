package spicedb_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// In searchSchema, only the candidates of read_parts need checks.
const searchSchema = `
definition user {}
definition document {
	relation viewer: user | user:*
	relation banned: user
	relation part: document
	permission view = viewer
	permission read = viewer - banned
	permission read_parts = part.all(read)
}`

// searchWorld lets anne view three documents and read two.
func searchWorld(h *servertest.Harness) {
	h.WriteSchema(searchSchema)
	h.Write("document:a#viewer@user:anne", "document:b#viewer@user:anne", "document:b#banned@user:anne",
		"document:c#viewer@user:anne", "document:a#viewer@user:bob", "document:a#viewer@user:carl", "document:a#banned@user:bob",
		"document:a#part@document:a", "document:b#part@document:b", "document:c#part@document:c")
}

// lineOf waits for the log line of a method.
func lineOf(t *testing.T, h *servertest.Harness, method string) string {
	t.Helper()
	var line string
	testenv.Eventually(t, "the log has a line of "+method, func() bool {
		for line = range strings.Lines(h.Logs.Text()) {
			if strings.Contains(line, "msg=call") && strings.Contains(line, method) {
				return true
			}
		}
		return false
	})
	return line
}

// TestSlowLookups configures the server so that every call is slow. The log line of
// a lookup must show its cost, and the trace of the most expensive check.
func TestSlowLookups(t *testing.T) {
	subjects := &v1.LookupSubjectsRequest{Resource: servertest.Object(t, "document:a"), Permission: "read_parts", SubjectObjectType: "user"}
	resources := &v1.LookupResourcesRequest{ResourceObjectType: "document", Permission: "read_parts", Subject: servertest.Subject(t, "user:anne")}
	certain := proto.CloneOf(resources)
	certain.Permission = "view"
	for _, c := range []struct {
		name    string
		request proto.Message
		want    []string
		not     string
	}{
		{"LookupResources", resources, []string{"lookup.candidates=2", "lookup.checks=2", "lookup.results=2", "lookup.slowest=a", "banned"}, ""},
		{"LookupSubjects", subjects, []string{"lookup.candidates=2", "lookup.checks=2", "lookup.results=2", "lookup.slowest=anne", "banned"}, ""},
		{"LookupResources", certain, []string{"lookup.candidates=3", "lookup.checks=0", "lookup.check_reads=0", "lookup.results=3"}, "lookup.trace"},
	} {
		t.Run(fmt.Sprintf("%s of %v", c.name, c.not == ""), func(t *testing.T) {
			h := servertest.StartWithDefaultThresholds(t, func(c *server.Config) { c.Limits.Slow = 1 })
			searchWorld(h)
			if _, _, err := h.Call(t.Context(), c.name, c.request); err != nil {
				t.Fatal(err)
			}
			line := lineOf(t, h, c.name)
			for _, want := range append(c.want, "slow=true", "level=WARN", "lookup.finding_ms=", "lookup.kept=false") {
				if !strings.Contains(line, want) {
					t.Errorf("%q is missing: %s", want, line)
				}
			}
			if c.not != "" && strings.Contains(line, c.not) {
				t.Errorf("%q is too much: %s", c.not, line)
			}
		})
	}
}

// TestLookupSubjectsByPage reads the subjects of a resource one at a time. Only the
// first page may collect candidates, and all pages together must equal a single
// answer.
func TestLookupSubjectsByPage(t *testing.T) {
	h := servertest.StartWithDefaultThresholds(t, func(c *server.Config) { c.Limits.Slow = 1 })
	searchWorld(h)
	r := &v1.LookupSubjectsRequest{Resource: servertest.Object(t, "document:a"), Permission: "view", SubjectObjectType: "user"}
	pages, err := subjectsByPage(t.Context(), h.Permissions, r, 1)
	if err != nil {
		t.Fatal(err)
	}
	if got := slices.Sorted(maps.Keys(pages)); !slices.Equal(got, []string{"anne", "bob", "carl"}) {
		t.Errorf("found %v", got)
	}
	lineOf(t, h, "LookupSubjects")
	if n := strings.Count(h.Logs.Text(), "lookup.kept=false"); n != 1 {
		t.Errorf("%d pages found their candidates: %s", n, h.Logs.Text())
	}
}

// subjectsByPage looks up subjects in small pages.
func subjectsByPage(ctx context.Context, client v1.PermissionsServiceClient, r *v1.LookupSubjectsRequest, limit uint32) (map[string]*v1.LookupSubjectsResponse, error) {
	all := map[string]*v1.LookupSubjectsResponse{}
	r = proto.CloneOf(r)
	r.OptionalConcreteLimit = limit
	for {
		stream, err := client.LookupSubjects(ctx, r)
		if err != nil {
			return nil, err
		}
		page, err := servertest.Drain(stream)
		if err != nil {
			return nil, err
		}
		concrete := uint32(0)
		for _, found := range page {
			id := found.Subject.SubjectObjectId
			if all[id] != nil {
				return nil, fmt.Errorf("%s is found twice", id)
			}
			if all[id] = found; id != "*" {
				concrete++
			}
			r.OptionalCursor = found.AfterResultCursor
		}
		if concrete < limit {
			return all, nil
		}
	}
}

// TestSpansOfRooms checks that calls have a span for each of their parts.
func TestSpansOfRooms(t *testing.T) {
	recorder := tracetest.NewSpanRecorder()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder))
	h := servertest.StartWithDefaultThresholds(t, func(c *server.Config) { c.Tracing = provider })
	searchWorld(h)
	for _, c := range []struct {
		method, room string
		request      proto.Message
	}{
		{"CheckBulkPermissions", "engine.Check", &v1.CheckBulkPermissionsRequest{Items: []*v1.CheckBulkPermissionsRequestItem{{
			Resource: servertest.Object(t, "document:a"), Permission: "read", Subject: servertest.Subject(t, "user:anne"),
		}}}},
		{"ExpandPermissionTree", "engine.Expand", &v1.ExpandPermissionTreeRequest{Resource: servertest.Object(t, "document:a"), Permission: "view"}},
		{"WriteRelationships", "replica.Propose", &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{{
			Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: servertest.Relationship(t, "document:d#viewer@user:anne"),
		}}}},
		{"ImportBulkRelationships", "replica.Commit", &v1.ImportBulkRelationshipsRequest{
			Relationships: []*v1.Relationship{servertest.Relationship(t, "document:e#viewer@user:anne")},
		}},
	} {
		recorder.Reset()
		if _, _, err := h.Call(t.Context(), c.method, c.request); err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(recorder.Ended(), func(s sdktrace.ReadOnlySpan) bool { return s.Name() == c.room }) {
			t.Errorf("%s has no span %s", c.method, c.room)
		}
	}
}

// TestLookupSpans checks that lookups have one span for finding candidates and one
// for checking them.
func TestLookupSpans(t *testing.T) {
	recorder := tracetest.NewSpanRecorder()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder))
	h := servertest.StartWithDefaultThresholds(t, func(c *server.Config) { c.Tracing = provider })
	searchWorld(h)
	if _, _, err := h.Call(t.Context(), "LookupSubjects", &v1.LookupSubjectsRequest{
		Resource: servertest.Object(t, "document:a"), Permission: "read_parts", SubjectObjectType: "user",
	}); err != nil {
		t.Fatal(err)
	}
	wanted := map[string]int64{
		"engine.Candidates pemba.candidates": 2, "engine.Results pemba.checks": 2, "engine.Results pemba.results": 2,
	}
	for _, span := range recorder.Ended() {
		for _, a := range span.Attributes() {
			name := span.Name() + " " + string(a.Key)
			if want, ok := wanted[name]; ok && a.Value.AsInt64() == want {
				delete(wanted, name)
			}
		}
	}
	if len(wanted) > 0 {
		t.Errorf("missing: %v", wanted)
	}
}

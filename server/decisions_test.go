package server_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/request/decisionlog"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// lines is a log that a test reads after it is closed.
type lines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// decided has the fields of a line that the test can predict.
type decided struct {
	Call, Resource, Permission, Subject, Answer, Error string
	Missing                                            []string `json:"missing_context"`
	Results                                            *int
	Revision                                           uint64
	Path                                               []string
}

// TestDecisions makes checks in every possible way. The decision log must have each
// answer as the caller got it.
func TestDecisions(t *testing.T) {
	var out lines
	log, err := decisionlog.Open(decisionlog.Config{To: decisionlog.ToWriter(&out), Sample: 1, Paths: true})
	if err != nil {
		t.Fatal(err)
	}
	h := servertest.StartHTTP(t, server.HTTPConfig{}, func(c *server.Config) { c.Decisions = log })
	h.WriteSchema(servertest.DecidedSchema)
	h.Write("document:plan#viewer@group:staff#member", "group:staff#member@user:bo", "document:late#viewer@user:bo[by_day]")
	head := uint64(h.Replica.Head())
	ctx, now := t.Context(), servertest.ConsistencyModes["fully_consistent"]
	check := func(resource, permission string) {
		t.Helper()
		_, err := h.Permissions.CheckPermission(ctx, &v1.CheckPermissionRequest{
			Consistency: now, Resource: servertest.Object(t, resource), Permission: permission, Subject: servertest.Subject(t, "user:bo")})
		if (err != nil) != (permission == "edit") {
			t.Fatal(err)
		}
	}
	check("document:plan", "view")
	check("document:other", "view")
	check("document:late", "view")
	check("document:plan", "edit")
	item := func(id string) *v1.CheckBulkPermissionsRequestItem {
		return &v1.CheckBulkPermissionsRequestItem{Resource: servertest.Object(t, "document:"+id), Permission: "view", Subject: servertest.Subject(t, "user:bo")}
	}
	if _, err := h.Permissions.CheckBulkPermissions(ctx, &v1.CheckBulkPermissionsRequest{
		Consistency: now, Items: []*v1.CheckBulkPermissionsRequestItem{item("plan"), item("other")}}); err != nil {
		t.Fatal(err)
	}
	if _, err := pembav1.NewExplainServiceClient(h.Conn).Explain(ctx, &pembav1.ExplainRequest{
		Consistency: now, Resource: servertest.Object(t, "document:plan"), Permission: "view", Subject: servertest.Subject(t, "user:bo")}); err != nil {
		t.Fatal(err)
	}
	resp, text := h.Do(t, http.MethodPost, "/access/v1/evaluation",
		`{"subject":{"type":"user","id":"bo"},"action":{"name":"view"},"resource":{"type":"document","id":"by-authzen"}}`,
		http.Header{"Content-Type": {"application/json"}})
	if resp.StatusCode != http.StatusOK {
		t.Fatal(text)
	}
	found, err := h.Permissions.LookupResources(ctx, &v1.LookupResourcesRequest{
		Consistency: now, ResourceObjectType: "document", Permission: "view", Subject: servertest.Subject(t, "user:bo")})
	if err == nil {
		_, err = servertest.Drain(found)
	}
	if err != nil {
		t.Fatal(err)
	}
	who, err := h.Permissions.LookupSubjects(ctx, &v1.LookupSubjectsRequest{
		Consistency: now, Resource: servertest.Object(t, "document:nobody"), Permission: "view", SubjectObjectType: "user"})
	if err == nil {
		_, err = servertest.Drain(who)
	}
	if err != nil {
		t.Fatal(err)
	}

	path := []string{"document:plan#viewer@group:staff#member", "group:staff#member@user:bo"}
	want := []decided{
		{Call: "check", Resource: "document:plan", Answer: "allow", Path: path},
		{Call: "check", Resource: "document:other", Answer: "deny"},
		{Call: "check", Resource: "document:late", Answer: "conditional", Missing: []string{"hour"}},
		{Call: "check", Resource: "document:plan", Permission: "edit", Error: "ERROR_REASON_UNKNOWN_RELATION_OR_PERMISSION"},
		{Call: "bulk_check", Resource: "document:plan", Answer: "allow", Path: path},
		{Call: "bulk_check", Resource: "document:other", Answer: "deny"},
		{Call: "explain", Resource: "document:plan", Answer: "allow", Path: path},
		{Call: "bulk_check", Resource: "document:by-authzen", Answer: "deny"},
		{Call: "lookup_resources", Resource: "document", Results: new(2)},
		{Call: "lookup_subjects", Resource: "document:nobody", Subject: "user", Results: new(0)},
	}
	testenv.Eventually(t, "the lookups are logged, after their calls have ended", func() bool {
		n, _, _ := log.Counts()
		return n >= uint64(len(want))
	})
	if err := log.Close(); err != nil {
		t.Fatal(err)
	}
	got := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(got) != len(want) {
		t.Fatalf("%d lines for %d questions:\n%s", len(got), len(want), &out)
	}
	for i, w := range want {
		var g decided
		if err := json.Unmarshal([]byte(got[i]), &g); err != nil {
			t.Fatal(err)
		}
		w.Revision = head
		if w.Permission == "" {
			w.Permission = "view"
		}
		if w.Subject == "" {
			w.Subject = "user:bo"
		}
		if fmt.Sprint(jsonOf(t, g)) != fmt.Sprint(jsonOf(t, w)) {
			t.Errorf("line %d is\n%s\nwant %s", i, got[i], jsonOf(t, w))
		}
	}
}

func jsonOf(t *testing.T, v any) string {
	t.Helper()
	text, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestDecisionsRecordContextual(t *testing.T) {
	var out lines
	log, err := decisionlog.Open(decisionlog.Config{To: decisionlog.ToWriter(&out), Sample: 1, Paths: true, Hide: []string{"user"}, Key: []byte("0123456789abcdef")})
	if err != nil {
		t.Fatal(err)
	}
	h := servertest.Start(t, func(c *server.Config) { c.Decisions = log })
	h.WriteSchema("use expiration\n" + strings.Replace(servertest.DecidedSchema, "with by_day", "with by_day and expiration", 1))
	h.Write("document:plan#viewer@group:staff#member")
	const (
		check    = "resource `document:plan` permission: 'view' subject `user:bo` "
		supplied = "contextual_relationships `group:staff#member@user:bo` contextual_relationships `document:late#viewer@user:bo[by_day:{\"hour\":23}][expiration:2099-01-01T00:00:00Z]`"
	)
	h.Replies(codes.OK, "HAS_PERMISSION", "ContextualService.CheckPermission", check+supplied)
	h.Replies(codes.OK, "HAS_PERMISSION", "ContextualService.CheckBulkPermissions", "items {"+check+"} items {"+check+"}"+supplied)
	h.Replies(codes.OK, "plan", "ContextualService.LookupResources", "resource_object_type: 'document' permission: 'view' subject `user:bo` "+supplied)
	testenv.Eventually(t, "four lines", func() bool { return strings.Count(out.String(), "\n") == 4 })
	if err := log.Close(); err != nil {
		t.Fatal(err)
	}
	var got []string
	for text := range strings.Lines(regexp.MustCompile(`hmac-\w+`).ReplaceAllString(out.String(), "hidden")) {
		var line struct {
			Call       string
			Count      int `json:"contextual_count"`
			Contextual []string
			Path       []string
		}
		if err := json.Unmarshal([]byte(text), &line); err != nil {
			t.Fatal(err)
		}
		got = append(got, fmt.Sprint(line.Call, " ", line.Count, line.Contextual, len(line.Path)))
	}
	const listed = "2 [group:staff#member@user:hidden document:late#viewer@user:hidden[by_day][expiration:2099-01-01T00:00:00Z]]"
	if want := []string{"check " + listed + " 2", "bulk_check " + listed + " 2", "bulk_check 2 [] 2", "lookup_resources " + listed + " 0"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

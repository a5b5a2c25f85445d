package e2e_test

import (
	"fmt"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// clientAccepts is the default limit of clients for a message, in bytes.
const clientAccepts = 4 << 20

// TestHistoryBytes lists events with large metadata. Each answer must be small
// enough for clients, and all answers together must have every event once.
func TestHistoryBytes(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema("definition user {}\ndefinition document {\n\trelation viewer: user\n}")
	const writes = 90
	much := servertest.ToStruct(t, map[string]any{"reason": strings.Repeat("m", 60_000)})
	for i := range writes {
		_, err := h.Permissions.WriteRelationships(t.Context(), &v1.WriteRelationshipsRequest{
			OptionalTransactionMetadata: much,
			Updates:                     []*v1.RelationshipUpdate{{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: servertest.Relationship(t, fmt.Sprintf("document:a#viewer@user:u%d", i))}},
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	c := consolev1.NewHistoryServiceClient(h.Conn)
	seen := map[string]bool{}
	r := &consolev1.ReadHistoryRequest{Resource: servertest.Object(t, "document:a"), OptionalLimit: 1_000}
	pages := 0
	for pages = 1; ; pages++ {
		page, err := c.ReadHistory(t.Context(), r)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range page.GetEvents() {
			seen[e.GetRelationship().GetSubject().GetObject().GetObjectId()] = true
		}
		if size := proto.Size(page); size > clientAccepts/2 {
			t.Errorf("a page has %d bytes", size)
		}
		if r.OptionalCursor = page.GetAfterResultCursor(); r.OptionalCursor == nil {
			break
		}
	}
	if len(seen) != writes || pages < 3 {
		t.Errorf("%d of %d events on %d pages", len(seen), writes, pages)
	}
}

// TestAssertionsBytes runs sets that are too large for one answer, first together
// and then one at a time.
func TestAssertionsBytes(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema("definition user {}\ndefinition document {\n\trelation viewer: user\n}")
	c := consolev1.NewAssertionServiceClient(h.Conn)
	one := &consolev1.Assertion{Text: "document:a#viewer@user:anne", Expected: consolev1.Answer_ANSWER_NO, Note: strings.Repeat("n", 500)}
	for i := range 60 {
		set := &consolev1.AssertionSet{Name: fmt.Sprintf("set-%d", i)}
		for range 70 {
			set.Assertions = append(set.Assertions, one)
		}
		if _, err := c.SaveAssertions(t.Context(), &consolev1.SaveAssertionsRequest{Set: set}); err != nil {
			t.Fatal(err)
		}
	}
	_, err := c.RunAssertions(t.Context(), &consolev1.RunAssertionsRequest{})
	if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "run fewer sets, by name") {
		t.Errorf("all of them: %v", err)
	}
	ran, err := c.RunAssertions(t.Context(), &consolev1.RunAssertionsRequest{Names: []string{"set-1", "set-7"}})
	if err != nil || ran.GetPassed() != 140 {
		t.Errorf("two of them: %d, %v", ran.GetPassed(), err)
	}
}

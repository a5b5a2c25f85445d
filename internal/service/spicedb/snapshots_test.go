package spicedb_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/internal/testenv/shapes"
	"github.com/pemba-authz/pemba/server"
)

// TestForgottenRevisions reads at revisions that are no longer kept. This must be
// refused, and never answered from a later state.
func TestForgottenRevisions(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema(servertest.LimitsSchema)
	token := h.Write("document:a#viewer@user:anne", "document:b#viewer@user:anne")
	ctx := context.Background()
	lookup := &v1.LookupResourcesRequest{
		ResourceObjectType: "document", Permission: "view", Subject: servertest.Subject(t, "user:anne"), OptionalLimit: 1,
	}
	stream, err := h.Permissions.LookupResources(ctx, lookup)
	if err != nil {
		t.Fatal(err)
	}
	page, err := servertest.Drain(stream)
	if err != nil || len(page) != 1 {
		t.Fatalf("%v, %v", page, err)
	}
	lookup.OptionalCursor = page[0].AfterResultCursor
	exact := &v1.CheckPermissionRequest{
		Consistency: &v1.Consistency{Requirement: &v1.Consistency_AtExactSnapshot{AtExactSnapshot: &v1.ZedToken{Token: token}}},
		Resource:    servertest.Object(t, "document:a"), Permission: "view", Subject: servertest.Subject(t, "user:anne"),
	}
	if _, err := h.Permissions.CheckPermission(ctx, exact); err != nil {
		t.Fatal(err)
	}

	newest := h.Write("document:c#viewer@user:anne")
	floor, err := h.Replica.ParseToken(newest)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := h.Replica.Propose(ctx, replica.Proposal{Tx: store.Transaction{Floor: floor}}); err != nil {
		t.Fatal(err)
	}
	const want = "OutOfRange: revision"
	_, err = h.Permissions.CheckPermission(ctx, exact)
	if got := servertest.PrintError(t, err); !strings.HasPrefix(got, want) {
		t.Errorf("an exact snapshot: %s", got)
	}
	if rest, _, err := h.Call(ctx, "LookupResources", lookup); err != nil || len(rest) != 1 {
		t.Errorf("a lookup that does not need the cursor's revision: %v, %v", rest, err)
	}
	lookup.Consistency = exact.Consistency
	_, _, err = h.Call(ctx, "LookupResources", lookup)
	if got := servertest.PrintError(t, err); !strings.HasPrefix(got, want) {
		t.Errorf("a cursor: %s", got)
	}
	// For at_least_as_fresh, a token can be older than the kept revisions.
	exact.Consistency = &v1.Consistency{Requirement: &v1.Consistency_AtLeastAsFresh{AtLeastAsFresh: &v1.ZedToken{Token: token}}}
	if _, err := h.Permissions.CheckPermission(ctx, exact); err != nil {
		t.Errorf("at least as fresh: %v", err)
	}
}

// TestVersion checks that callers get the version of the server if they ask for it,
// in both kinds of calls.
func TestVersion(t *testing.T) {
	h := servertest.Start(t, func(c *server.Config) { c.Version = "v1.2.3" })
	h.WriteSchema(servertest.LimitsSchema)
	asking := metadata.AppendToOutgoingContext(context.Background(), "io.spicedb.requestversion", "1")
	for ctx, want := range map[context.Context]string{asking: "v1.2.3", context.Background(): ""} {
		var header metadata.MD
		if _, err := h.Schemas.ReadSchema(ctx, &v1.ReadSchemaRequest{}, grpc.Header(&header)); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(header.Get("io.spicedb.debug.version"), ","); got != want {
			t.Errorf("the version is %q, want %q", got, want)
		}
		stream, err := h.Permissions.ReadRelationships(ctx, servertest.ReadDocuments(1))
		if err != nil {
			t.Fatal(err)
		}
		if header, err = stream.Header(); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(header.Get("io.spicedb.debug.version"), ","); got != want {
			t.Errorf("of a stream, the version is %q, want %q", got, want)
		}
	}
}

// TestTracesAreBounded traces ten thousand checks with a large schema. The response
// must stay small enough to be sent.
func TestTracesAreBounded(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema(servertest.LimitsSchema + strings.Repeat("// A long comment is part of the schema that a trace shows.\n", 2000))
	r := &v1.CheckBulkPermissionsRequest{WithTracing: true}
	for range 10_000 {
		r.Items = append(r.Items, &v1.CheckBulkPermissionsRequestItem{
			Resource: servertest.Object(t, "document:a"), Permission: "view", Subject: servertest.Subject(t, "user:anne"),
		})
	}
	resp, err := h.Permissions.CheckBulkPermissions(context.Background(), r, grpc.MaxCallRecvMsgSize(16<<20))
	if err != nil {
		t.Fatal(err)
	}
	first, last := resp.Pairs[0].GetItem().GetDebugTrace(), resp.Pairs[9_999].GetItem().GetDebugTrace()
	if first.GetSchemaUsed() == "" || last.GetSchemaUsed() != "" || last.GetCheck().GetPermission() != "view" {
		t.Errorf("the first trace has %d bytes of schema, the last %d", len(first.GetSchemaUsed()), len(last.GetSchemaUsed()))
	}
}

// TestTracingChangesNoAnswer exceeds the reads that the traces of a bulk check share.
func TestTracingChangesNoAnswer(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema(shapes.Schema)
	h.Write("unit:a9#member@person:bo", "unit:a9#member@person:cy[on_site]", "unit:a8#member@person:di", "page:p#banned@unit:a8#member")
	var wide []string
	for i := range 500 {
		wide = append(wide, fmt.Sprintf("page:p#viewer@unit:a%d#member", i), fmt.Sprintf("unit:b%d#member@person:ana", i))
	}
	h.Write(wide...)
	r := &v1.CheckBulkPermissionsRequest{Consistency: servertest.ConsistencyModes["fully_consistent"]}
	for _, user := range strings.Fields(strings.Repeat("ana ", 120) + "bo cy di") {
		r.Items = append(r.Items, &v1.CheckBulkPermissionsRequestItem{Resource: servertest.Object(t, "page:p"), Permission: "view", Subject: servertest.Subject(t, "person:"+user)})
	}
	plain, err := h.Permissions.CheckBulkPermissions(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	r.WithTracing = true
	traced, err := h.Permissions.CheckBulkPermissions(t.Context(), r, grpc.MaxCallRecvMsgSize(64<<20))
	if err != nil {
		t.Fatal(err)
	}
	for i, pair := range traced.Pairs {
		if got, want := pair.GetItem().GetPermissionship(), plain.Pairs[i].GetItem().GetPermissionship(); got != want || pair.GetError() != nil {
			t.Fatalf("item %d: %v (%v), want %v", i, got, pair.GetError(), want)
		}
		source := pair.GetItem().GetDebugTrace().GetCheck().GetSource()
		if i == 0 && source != "pemba:local" || i >= 120 && source != "pemba:truncated" {
			t.Errorf("item %d has the source %q", i, source)
		}
	}
}

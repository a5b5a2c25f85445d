package spicedb_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// TestLongImport imports more than fits into one transaction. Every document must
// have an owner, so no transaction may end inside a document.
func TestLongImport(t *testing.T) {
	for _, most := range []int{40, 64, 100, 200, 1000} {
		h := servertest.StartSmall(t, most, nil)
		h.WriteSchema(servertest.OwnedSchema)
		n, err := h.Load(context.Background(), servertest.OwnedDocuments(99)...)
		if err != nil || n != 297 || h.CountDocuments() != 297 {
			t.Errorf("%d at once: %d are imported and %d are there, %v", most, n, h.CountDocuments(), err)
		}
	}
}

// TestConflictInLongImport imports relationships, some of which exist. An import of
// one transaction must then write nothing. A longer one keeps its finished
// transactions, and the error must report them. With an idempotency key, the import
// can be repeated.
func TestConflictInLongImport(t *testing.T) {
	h := servertest.StartSmall(t, 40, nil)
	h.WriteSchema(servertest.WatchSchema)
	var all []string
	for i := range 100 {
		all = append(all, fmt.Sprintf("document:d%02d#viewer@user:ana", i))
	}
	h.Write(all[90])
	if _, err := h.Load(context.Background(), all[80:]...); !strings.HasPrefix(servertest.PrintError(t, err), "AlreadyExists ATTEMPT_TO_RECREATE_RELATIONSHIP: relationship "+all[90]+" already exists") || h.CountDocuments() != 1 {
		t.Errorf("%v, and %d are there", err, h.CountDocuments())
	}
	ctx := metadata.AppendToOutgoingContext(context.Background(), "idempotency-key", "once")
	_, err := h.Load(ctx, all...)
	got, stored := servertest.PrintError(t, err), h.CountDocuments()-1
	for _, want := range []string{
		"AlreadyExists ATTEMPT_TO_RECREATE_RELATIONSHIP: relationship " + all[90] + " already exists",
		fmt.Sprintf("before that, %d relationships were imported in 2 transactions", stored), fmt.Sprintf("continue after the first %d", stored),
		fmt.Sprintf("relationships_imported_count=%d", stored), "resource_object_id=d90",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%s\ndoes not say %q", got, want)
		}
	}
	if stored < 70 || stored > 80 {
		t.Errorf("%d are stored", stored)
	}
	if n, err := h.Load(context.Background(), all[stored:90]...); err != nil || int(n) != 90-stored {
		t.Errorf("going on after the first %d: %d, %v", stored, n, err)
	}
}

// TestRepeatedImport repeats an import of several transactions with its key.
func TestRepeatedImport(t *testing.T) {
	h := servertest.StartSmall(t, 40, nil)
	h.WriteSchema(servertest.OwnedSchema)
	ctx := metadata.AppendToOutgoingContext(context.Background(), "idempotency-key", "once")
	for range 2 {
		if n, err := h.Load(ctx, servertest.OwnedDocuments(40)...); err != nil || n != 120 || h.CountDocuments() != 120 {
			t.Errorf("%d are imported and %d are there, %v", n, h.CountDocuments(), err)
		}
	}
}

// TestImportLimit exceeds the configured limit for imports.
func TestImportLimit(t *testing.T) {
	h := servertest.StartSmall(t, 100, func(c *server.Config) { c.Limits.Import = 100 })
	h.WriteSchema(servertest.OwnedSchema)
	const want = "InvalidArgument: one bulk import takes at most 100 relationships"
	if _, err := h.Load(context.Background(), servertest.OwnedDocuments(34)...); !strings.HasPrefix(servertest.PrintError(t, err), want) || h.CountDocuments() != 0 {
		t.Errorf("%v, want %s; %d are left", err, want, h.CountDocuments())
	}
	if n, err := h.Load(context.Background(), servertest.OwnedDocuments(33)...); err != nil || n != 99 {
		t.Errorf("%d, %v", n, err)
	}
}

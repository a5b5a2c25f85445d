package server_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/server"
	"github.com/pemba-authz/pemba/server/replica"
)

// startSmall starts a server with a low limit of relationships for each transaction
// of an import.
func startSmall(t *testing.T, most int, change func(*server.Config)) *harness {
	t.Helper()
	h := &harness{TB: t}
	h.clock.set(startOfTime)
	r, err := replica.Open(context.Background(), replica.Config{
		InMemory: true, Store: smallStore, Logger: slog.New(slog.DiscardHandler), Now: h.clock.now, MaxImport: most,
	})
	if err != nil {
		t.Fatal(err)
	}
	h.serve(r, change)
	return h
}

// load imports relationships with seven in each message.
func (h *harness) load(ctx context.Context, texts ...string) (uint64, error) {
	h.Helper()
	stream, err := h.permissions.ImportBulkRelationships(ctx)
	if err != nil {
		h.Fatal(err)
	}
	for len(texts) > 0 {
		n := min(7, len(texts))
		r := &v1.ImportBulkRelationshipsRequest{}
		for _, text := range texts[:n] {
			r.Relationships = append(r.Relationships, relationship(h, text))
		}
		texts = texts[n:]
		if err := stream.Send(r); errors.Is(err, io.EOF) {
			break // the response has the reason
		} else if err != nil {
			h.Fatal(err)
		}
	}
	resp, err := stream.CloseAndRecv()
	return resp.GetNumLoaded(), err
}

// TestLongImport imports more than fits into one transaction. Every document must
// have an owner, so no transaction may end inside a document.
func TestLongImport(t *testing.T) {
	for _, most := range []int{40, 64, 100, 200, 1000} {
		h := startSmall(t, most, nil)
		h.writeSchema(ownedSchema)
		n, err := h.load(context.Background(), documents(99)...)
		if err != nil || n != 297 || h.left() != 297 {
			t.Errorf("%d at once: %d are imported and %d are there, %v", most, n, h.left(), err)
		}
	}
}

// TestConflictInLongImport imports relationships, some of which exist. An import of
// one transaction must then write nothing. A longer one keeps its finished
// transactions, and the error must report them. With an idempotency key, the import
// can be repeated.
func TestConflictInLongImport(t *testing.T) {
	h := startSmall(t, 40, nil)
	h.writeSchema(watchSchema)
	var all []string
	for i := range 100 {
		all = append(all, fmt.Sprintf("document:d%02d#viewer@user:ana", i))
	}
	h.write(all[90])
	if _, err := h.load(context.Background(), all[80:]...); !strings.HasPrefix(printError(t, err), "AlreadyExists ATTEMPT_TO_RECREATE_RELATIONSHIP: relationship "+all[90]+" already exists") || h.left() != 1 {
		t.Errorf("%v, and %d are there", err, h.left())
	}
	ctx := metadata.AppendToOutgoingContext(context.Background(), "idempotency-key", "once")
	_, err := h.load(ctx, all...)
	got, stored := printError(t, err), h.left()-1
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
	if n, err := h.load(context.Background(), all[stored:90]...); err != nil || int(n) != 90-stored {
		t.Errorf("going on after the first %d: %d, %v", stored, n, err)
	}
}

// TestRepeatedImport repeats an import of several transactions with its key.
func TestRepeatedImport(t *testing.T) {
	h := startSmall(t, 40, nil)
	h.writeSchema(ownedSchema)
	ctx := metadata.AppendToOutgoingContext(context.Background(), "idempotency-key", "once")
	for range 2 {
		if n, err := h.load(ctx, documents(40)...); err != nil || n != 120 || h.left() != 120 {
			t.Errorf("%d are imported and %d are there, %v", n, h.left(), err)
		}
	}
}

// TestImportLimit exceeds the configured limit for imports.
func TestImportLimit(t *testing.T) {
	h := startSmall(t, 100, func(c *server.Config) { c.Limits.Import = 100 })
	h.writeSchema(ownedSchema)
	const want = "InvalidArgument: one bulk import takes at most 100 relationships"
	if _, err := h.load(context.Background(), documents(34)...); !strings.HasPrefix(printError(t, err), want) || h.left() != 0 {
		t.Errorf("%v, want %s; %d are left", err, want, h.left())
	}
	if n, err := h.load(context.Background(), documents(33)...); err != nil || n != 99 {
		t.Errorf("%d, %v", n, err)
	}
}

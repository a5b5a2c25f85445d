package e2e_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// verified starts a verification and waits until it has ended.
func verified(h *servertest.Harness) *consolev1.VerifyResponse {
	h.Helper()
	c := consolev1.NewNodeServiceClient(h.Conn)
	first, err := c.Verify(context.Background(), &consolev1.VerifyRequest{Start: true})
	if err != nil {
		h.Fatal(err)
	}
	var now *consolev1.VerifyResponse
	testenv.Eventually(h, "the verification has ended", func() bool {
		if now, err = c.Verify(context.Background(), &consolev1.VerifyRequest{}); err != nil {
			h.Fatal(err)
		}
		return now.GetPasses() > first.GetPasses()
	})
	return now
}

func TestVerifyNode(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema("definition user {}\ndefinition document {\n\trelation viewer: user\n}")
	for name, filter := range map[string]*v1.RelationshipFilter{
		"some": {ResourceType: "document", OptionalResourceIdPrefix: "a"}, "all": {ResourceType: "document"}, "none": {ResourceType: "document", OptionalResourceId: "b"},
	} {
		if _, err := h.Experimental.ExperimentalRegisterRelationshipCounter(t.Context(), &v1.ExperimentalRegisterRelationshipCounterRequest{Name: name, RelationshipFilter: filter}); err != nil {
			t.Fatal(err)
		}
	}
	h.Write("document:a#viewer@user:anne")
	got, kept := verified(h), h.Replica.StoreStats()
	if got.GetDamage() != "" || got.GetFault() != "" || got.GetRelationships() != 1 || got.GetRevision() != uint64(kept.Head) || got.GetStateHash() != kept.Hash.String() {
		t.Errorf("verified %v, want %+v", got, kept)
	}
}

// TestDamagedNodeAnswersNothing calls every method of a damaged node. Only those
// that report its state may answer.
func TestDamagedNodeAnswersNothing(t *testing.T) {
	config := replica.Config{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler), Store: store.Config{MinFree: 1}}
	r, err := replica.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	text := "definition user {}\ndefinition document {\n\trelation viewer: user\n}"
	_, err = r.Propose(t.Context(), replica.Proposal{Tx: store.Transaction{Schema: &text}})
	if err := errors.Join(err, r.Close()); err != nil {
		t.Fatal(err)
	}
	found := `{"damage": "document:secret", "outvoted": true}`
	if err := os.WriteFile(filepath.Join(config.Dir, "raft", "verified"), []byte(found), 0o600); err != nil {
		t.Fatal(err)
	}
	if r, err = replica.Open(t.Context(), config); err != nil {
		t.Fatal(err)
	}
	h := &servertest.Harness{TB: t}
	h.Clock.Set(servertest.StartOfTime)
	h.Serve(r, nil)

	says := strings.Fields("Status GetAutopilot StateHash Drain DescribeNode ReadSettings ReadLog ReadSeries Verify Compact")
	for _, m := range servertest.Methods() {
		err := servertest.InvokeEmpty(t.Context(), h.Conn, m)
		if err == nil && !slices.Contains(says, string(m.Name())) {
			t.Errorf("%s answers", m.FullName())
		}
		if strings.Contains(status.Convert(err).Message(), "secret") {
			t.Errorf("%s tells what is stored: %v", m.FullName(), err)
		}
	}
	if err := h.Server.Ready(); err == nil || strings.Contains(err.Error(), "secret") {
		t.Errorf("readiness: %v", err)
	}
	if err := h.Server.Alive(); err != nil {
		t.Errorf("it is to be started again, which does not help: %v", err)
	}
	health, err := healthv1.NewHealthClient(h.Conn).Check(t.Context(), &healthv1.HealthCheckRequest{})
	if err != nil || health.GetStatus() != healthv1.HealthCheckResponse_NOT_SERVING {
		t.Errorf("health: %v, %v", health, err)
	}
	c := consolev1.NewNodeServiceClient(h.Conn)
	if known, err := c.Verify(t.Context(), &consolev1.VerifyRequest{}); err != nil || known.GetDamage() != "document:secret" {
		t.Errorf("its operators are told %v, %v", known, err)
	}
	if _, err := c.Verify(t.Context(), &consolev1.VerifyRequest{Start: true}); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("a pass on a damaged node: %v", err)
	}
}

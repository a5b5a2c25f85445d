package consoleapi

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/metrics"
	"github.com/pemba-authz/pemba/internal/replica"
)

// newAPI returns the API of an empty node in memory.
func newAPI(t *testing.T) *API {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	r, err := replica.Open(context.Background(), replica.Config{InMemory: true, Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	b := backend.New(backend.Config{Replica: r, Log: log, Clock: time.Now, Limits: backend.Limits{Sandbox: time.Minute}}, metrics.New(func(string) bool { return true }))
	t.Cleanup(func() {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	})
	return New(b, Config{})
}

package server_test

import (
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// TestStreamAfterClose has a stream arrive as late as a stopped gRPC server can deliver one. Its
// handler must not run, because the store is closed next. A server that only drains still answers.
func TestStreamAfterClose(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema("definition user {}")
	export := func() error {
		_, _, err := h.Call(t.Context(), "ExportBulkRelationships", &v1.ExportBulkRelationshipsRequest{})
		return err
	}
	h.Server.Drain()
	if err := export(); err != nil {
		t.Errorf("while the server drains: %v", err)
	}
	h.Server.Close()
	if err := export(); status.Code(err) != codes.Unavailable {
		t.Errorf("after it was closed: %v", err)
	}
}

package main

import (
	"syscall"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// TestPausedServerRefusesWaitingWrite sends a grant on an open connection while the process is stopped.
func TestPausedServerRefusesWaitingWrite(t *testing.T) {
	t.Parallel()
	w := &pgWorld{synced: newSynced(t, "")}
	server := w.serve("--in-memory")
	conn, err := grpc.NewClient(w.endpoint, grpc.WithTransportCredentials(insecure.NewCredentials())) // without retries
	w.ok(err)
	t.Cleanup(func() { w.ok(conn.Close()) })
	schema := &v1.WriteSchemaRequest{Schema: "definition user {}\ndefinition doc { relation viewer: user }"}
	_, err = v1.NewSchemaServiceClient(conn).WriteSchema(t.Context(), schema)
	w.ok(err)
	create := func() error {
		update := pgUpdate("doc:plan#viewer@user:bo")
		update.Operation = v1.RelationshipUpdate_OPERATION_CREATE
		request := &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{update}}
		_, err := v1.NewPermissionsServiceClient(conn).WriteRelationships(t.Context(), request)
		return err
	}

	w.ok(server.cmd.Process.Signal(syscall.SIGSTOP))
	time.Sleep(time.Second)                                                                  // until every thread has stopped
	time.AfterFunc(2*time.Second, func() { _ = server.cmd.Process.Signal(syscall.SIGCONT) }) // the call fails if this does
	if err := create(); status.Code(err) != codes.Unavailable {
		t.Errorf("the waiting write: %v, want a refusal", err)
	}
	// This would fail for good if the first write had been applied.
	testenv.Eventually(t, "a later write is accepted", func() bool {
		time.Sleep(200 * time.Millisecond)
		return create() == nil
	})
}

// TestCommandRepeatsWriteAfterPause relies on the kernel, which accepts connections for a stopped process.
func TestCommandRepeatsWriteAfterPause(t *testing.T) {
	t.Parallel()
	w := &pgWorld{synced: newSynced(t, "")}
	server := w.serve("--in-memory")
	w.run("schema", "write", w.file("definition user {}\ndefinition doc { relation viewer: user }"))
	for _, verb := range []string{"create", "delete"} {
		w.ok(server.cmd.Process.Signal(syscall.SIGSTOP))
		time.AfterFunc(3*time.Second, func() { _ = server.cmd.Process.Signal(syscall.SIGCONT) }) // the command fails if this does
		w.run("relationship", verb, "doc:plan", "viewer", "user:bo")
	}
}

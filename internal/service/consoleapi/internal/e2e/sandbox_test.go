package e2e_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

const sandboxSchema = "definition user {}\ndefinition document {\n\trelation viewer: user | document#viewer\n}"

// TestSandboxBounds exceeds each limit of a sandbox. The error must name the limit.
func TestSandboxBounds(t *testing.T) {
	h := servertest.Start(t, nil)
	c := consolev1.NewSandboxServiceClient(h.Conn)
	for _, test := range []struct {
		files *consolev1.SandboxFiles
		code  codes.Code
		says  string
	}{
		{&consolev1.SandboxFiles{SchemaText: sandboxSchema, Relationships: strings.Repeat("\n", 20_001)}, codes.InvalidArgument, "20001 lines"},
		{&consolev1.SandboxFiles{SchemaText: sandboxSchema, Assertions: "assertTrue:\n" + strings.Repeat("- document:a#viewer@user:anne\n", 2_001)}, codes.InvalidArgument, "2001 assertions"},
		{&consolev1.SandboxFiles{SchemaText: strings.Repeat(" ", 4<<20)}, codes.ResourceExhausted, "larger than max"},
	} {
		_, err := c.RunSandbox(t.Context(), &consolev1.RunSandboxRequest{Files: test.files})
		if status.Code(err) != test.code || !strings.Contains(err.Error(), test.says) {
			t.Errorf("got %v, want %s that says %q", err, test.code, test.says)
		}
	}
}

// TestSandboxTime makes checks that exceed the time limit.
func TestSandboxTime(t *testing.T) {
	h := servertest.Start(t, func(c *server.Config) { c.Limits.Sandbox = time.Nanosecond })
	c := consolev1.NewSandboxServiceClient(h.Conn)
	files := &consolev1.SandboxFiles{SchemaText: sandboxSchema, Assertions: "assertTrue:\n- document:a#viewer@user:anne\n"}
	_, run := c.RunSandbox(t.Context(), &consolev1.RunSandboxRequest{Files: files})
	_, check := c.CheckSandbox(t.Context(), &consolev1.CheckSandboxRequest{Files: files, Text: "document:a#viewer@user:anne"})
	for _, err := range []error{run, check} {
		if status.Code(err) != codes.DeadlineExceeded || !strings.Contains(err.Error(), "the time limit of a sandbox") {
			t.Error(err)
		}
	}
}

// TestSandboxReads explains a check that is wide on both sides.
func TestSandboxReads(t *testing.T) {
	h := servertest.Start(t, func(c *server.Config) { c.Limits.Sandbox = time.Minute })
	c := consolev1.NewSandboxServiceClient(h.Conn)
	var b strings.Builder
	for i := range 11_000 {
		b.WriteString("document:a#viewer@document:" + strings.Repeat("x", i%7) + strconv.Itoa(i) + "#viewer\n")
	}
	for i := range 8_000 { // the subject's side is wide too
		b.WriteString("document:other" + strconv.Itoa(i) + "#viewer@user:anne\n")
	}
	files := &consolev1.SandboxFiles{SchemaText: sandboxSchema, Relationships: b.String(), Assertions: "assertFalse:\n- document:a#viewer@user:anne\n"}
	explained, err := c.CheckSandbox(t.Context(), &consolev1.CheckSandboxRequest{Files: files, Text: "document:a#viewer@user:anne"})
	if err != nil || explained.GetExplanation().GetPermissionship() != v1.CheckPermissionResponse_PERMISSIONSHIP_NO_PERMISSION {
		t.Errorf("%v, %v", explained.GetExplanation().GetUndecided(), err)
	}
	ran, err := c.RunSandbox(t.Context(), &consolev1.RunSandboxRequest{Files: files})
	if err != nil || ran.GetPassed() != 1 {
		t.Errorf("%v, %v", ran, err)
	}
}

// TestSandboxLeavesTheStoreAlone checks that a sandbox does not change the store.
func TestSandboxLeavesTheStoreAlone(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema("definition user {}")
	before := h.Replica.StoreStats()
	c := consolev1.NewSandboxServiceClient(h.Conn)
	files := &consolev1.SandboxFiles{SchemaText: sandboxSchema, Relationships: "document:a#viewer@user:anne", Assertions: "assertTrue:\n- document:a#viewer@user:anne\n"}
	ran, err := c.RunSandbox(t.Context(), &consolev1.RunSandboxRequest{Files: files})
	if err != nil || ran.GetPassed() != 1 {
		t.Fatal(ran, err)
	}
	if after := h.Replica.StoreStats(); after.Head != before.Head || after.Hash != before.Hash {
		t.Errorf("head %d and hash %s became %d and %s", before.Head, before.Hash, after.Head, after.Hash)
	}
}

//go:build unix

package main

import (
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/embedded"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// TestDocsEmbedding passes a directory from a program to `pemba serve` and back.
func TestDocsEmbedding(t *testing.T) {
	testenv.Long(t, "starts a server")
	testenv.Tool(t, "bash", "bash")
	ctx, dir := t.Context(), t.TempDir()
	open := func() *embedded.DB {
		db, err := embedded.Open(ctx, filepath.Join(dir, "permissions"))
		if err != nil {
			t.Fatal(err)
		}
		return db
	}
	db := open()
	if err := errors.Join(
		db.WriteSchema(ctx, "definition user {} definition document { relation viewer: user }"),
		db.Write(ctx, "document:plan#viewer@user:ana"),
		db.Close(),
	); err != nil {
		t.Fatal(err)
	}
	runPage(t, dir, pageScript([]block{{kind: "sh", text: `
pemba backup create permissions.backup --data-dir permissions
pemba serve --data-dir permissions &
export PEMBA_ENDPOINT=127.0.0.1:50051 PEMBA_INSECURE=true
until pemba health 2> /dev/null; do sleep 1; done
test "$(pemba check document:plan viewer user:ana)" = allow
pemba relationship create document:report viewer user:ana`}}))
	db = open()
	ids, err := db.LookupResources(ctx, "document", "viewer", "user:ana", nil)
	if err = errors.Join(err, db.Close()); err != nil || !slices.Equal(ids, []string{"plan", "report"}) {
		t.Errorf("after the server: %q, %v", ids, err)
	}
}

package replica

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestSyncFails checks that the node ends with a reason if the disk fails to store
// its writes. It must not make a snapshot of the log, which would treat the missing
// writes as stored. After a restart, it must write them again.
func TestSyncFails(t *testing.T) {
	dir := t.TempDir()
	r, err := Open(t.Context(), Config{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	propose(t, r, Proposal{Tx: schemaOf(testSchema)})
	for i := range 50 {
		propose(t, r, Proposal{Tx: touch(t, fmt.Sprintf("document:%d#viewer@user:anne", i))})
	}
	bad := filepath.Join(dir, "db", "99999.mem")
	if err := os.Symlink("/dev/null", bad); err != nil { // a device that cannot be synced
		t.Fatal(err)
	}
	if err := r.node.raft.Snapshot().Error(); err == nil {
		t.Error("there is a snapshot of the log")
	}
	<-r.Failed()
	if err := r.usable(); err == nil || !strings.Contains(err.Error(), "a disk write failed") {
		t.Errorf("the node says %v", err)
	}
	if _, err := r.Propose(t.Context(), Proposal{Tx: touch(t, "document:a#viewer@user:bob")}); err == nil {
		t.Error("it takes writes")
	}
	if err := os.Remove(bad); err != nil {
		t.Fatal(err)
	}
	if err := r.node.raft.Snapshot().Error(); err == nil {
		t.Error("there is a snapshot of the log after the disk says that all is well")
	}
	shut(t, r)

	after := t.TempDir() // copy the files, as another process would see them
	if err := os.CopyFS(after, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	r = open(t, Config{Dir: after})
	for i := range 50 {
		if name := fmt.Sprintf("document:%d#viewer@user:anne", i); !readable(t, r, name) {
			t.Errorf("%s is missing", name)
		}
	}
	if _, err := os.Stat(filepath.Join(after, "db", "UNSYNCED")); !os.IsNotExist(err) {
		t.Errorf("the note of the files that the disk did not take is still there: %v", err)
	}
}

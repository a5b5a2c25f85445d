package backupcmd

import (
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/backup/dirswap"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv/clitest"
)

// A package starts a cluster of one on a new machine, before anyone can restore there.
func TestRestoreOverAnotherCluster(t *testing.T) {
	n, dir := clitest.StartNode(t, clitest.QuietApp(), clitest.SmallSchema)
	must(t, n.Stop())
	found, err := replica.Inspect(dir)
	must(t, err)
	var notes strings.Builder
	a := clitest.QuietApp()
	a.Stderr = &notes
	head := backup.Head{Cluster: "7", Epoch: 4}

	c, err := restoreConfig(a, dir, &dirswap.Swap{}, head, restoreFlags{replace: true, supersede: true})
	must(t, err)
	if c.Cluster != 7 || c.Epoch != 5 || c.Ancestry != (replica.Ancestry{ID: c.Ancestry.ID, Supersedes: 4}) {
		t.Errorf("with --supersede: cluster %x, epoch %d, %+v", c.Cluster, c.Epoch, c.Ancestry)
	}
	if !strings.Contains(notes.String(), "leaves cluster") {
		t.Errorf("no note says that the directory changes its cluster: %s", &notes)
	}

	c, err = restoreConfig(a, dir, &dirswap.Swap{}, head, restoreFlags{replace: true})
	must(t, err)
	if c.Cluster != found.Cluster || !strings.Contains(notes.String(), "does not supersede") {
		t.Errorf("without --supersede: cluster %x, want %x and a note: %s", c.Cluster, found.Cluster, &notes)
	}

	if _, err := restoreConfig(a, dir, &dirswap.Swap{}, backup.Head{}, restoreFlags{replace: true, supersede: true}); err == nil {
		t.Error("a backup that names no cluster superseded one")
	}
}

func TestSupersedeOnMember(t *testing.T) {
	member := &replica.Inspection{Cluster: 7, Node: "a", Members: []replica.Server{{ID: "a"}, {ID: "b", Address: "node-2:7000"}}}
	if got, err := supersededState("data", member, 7); got != member || err != nil {
		t.Errorf("with a backup of its own cluster: %+v, %v", got, err)
	}
	if _, err := supersededState("data", member, 8); err == nil || !strings.Contains(err.Error(), "node-2:7000") {
		t.Errorf("with a backup of another cluster: %v, want a refusal", err)
	}
}

//go:build linux

package chaos

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv/planted"
)

// release is a released version of Pemba.
type release struct {
	commit   string
	version  uint32 // of the cluster
	variable string // may name its binary
}

// lastRelease is 0.12.0.
var lastRelease = release{commit: "63f0fae2", version: 11, variable: "PEMBA_CHAOS_LAST_RELEASE"}

// program returns the binary that the release's variable names, or a build of its commit.
func (r release) program(t testing.TB) string {
	t.Helper()
	if path := os.Getenv(r.variable); path != "" {
		return path
	}
	if exec.Command("git", "cat-file", "-e", r.commit).Run() != nil {
		t.Skipf("commit %s is not in this clone: run git fetch --unshallow, or name its binary in %s", r.commit, r.variable)
	}
	path, err := buildCommit(r.commit)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func buildCommit(commit string, patched ...planted.Patch) (string, error) {
	dir, err := os.MkdirTemp(pemba.dir, commit)
	if err != nil {
		return "", err
	}
	const script = `git -C ../.. archive --prefix=source/ "$0" | tar -x -C "$1"`
	if out, err := exec.Command("sh", "-ec", script, commit, dir).CombinedOutput(); err != nil {
		return "", fmt.Errorf("extracting %s: %w\n%s", commit, err, out)
	}
	return compile(filepath.Join(dir, "source"), dir, "pemba-"+commit, planted.OverlayWithoutBugs, patched)
}

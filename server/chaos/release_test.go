//go:build linux

package chaos

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// releaseCommit is 0.5.0, the last release with an earlier cluster version.
const releaseCommit = "e8b8be89"

// released returns the program of the last release: PEMBA_CHAOS_RELEASED, or a build of its commit.
func released(t testing.TB) string {
	t.Helper()
	if path := os.Getenv("PEMBA_CHAOS_RELEASED"); path != "" {
		return path
	}
	if exec.Command("git", "cat-file", "-e", releaseCommit).Run() != nil {
		t.Skipf("commit %s is not in this clone: run git fetch --unshallow, or name its binary in PEMBA_CHAOS_RELEASED", releaseCommit)
	}
	path, err := buildRelease()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

var buildRelease = sync.OnceValues(func() (string, error) { return buildCommit(releaseCommit) })

func buildCommit(commit string) (string, error) {
	const script = `git -C ../.. archive --prefix="$0/" "$0" | tar -x -C "$1"
		go build -C "$1/$0" -buildvcs=false -ldflags=-w -o "../pemba-$0" ./cmd/pemba`
	if out, err := exec.Command("sh", "-ec", script, commit, pemba.dir).CombinedOutput(); err != nil {
		return "", fmt.Errorf("building %s: %w\n%s", commit, err, out)
	}
	return filepath.Join(pemba.dir, "pemba-"+commit), nil
}

package store_test

import (
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/planted"
)

// TestPlantedBugs proves that the tests find bugs. It runs them with one planted bug at a
// time; each time, they must fail and say what shows the bug.
func TestPlantedBugs(t *testing.T) {
	testenv.Long(t, "builds the package again")
	binary := planted.BuildTests(t, "../..")
	finds := func(bug, test, prints string, flags ...string) {
		t.Run(bug, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), binary, append(flags, "-test.run", test)...)
			cmd.Env = append(os.Environ(), planted.Env+"="+bug, "PEMBA_SOAK=")
			if out, err := cmd.CombinedOutput(); err == nil || !regexp.MustCompile(prints).Match(out) {
				t.Errorf("%s should fail and print %q (%v):\n%s", test, prints, err, out)
			}
		})
	}
	for _, bug := range []string{"stale_cache", "delta_trait", "delta_revert", "lost_backlog", "rewind_order"} {
		finds(bug, "^TestGraphWorlds$", `(?s)--- FAIL: TestGraphWorlds.*# World `, "-test.short")
	}
	finds("foreign_file", "^TestGraphRejectsFiles$", "anne views 99 documents")
	finds("damaged_file", "^TestGraphRejectsFiles$", "the graph differs")
	finds("diverged_file", "^TestGraphAheadOfAnotherLog$", "anne views 11 documents")
	finds("blind_verify", "^TestVerifyFinds$", "--- FAIL: TestVerifyFinds/a_document") // the state hash is not compared
	if runtime.GOOS == "linux" {
		finds("lost_table", "^TestShortage$/^msync$", "LOST: ") // nobody notices that a compaction lost data
	}
}

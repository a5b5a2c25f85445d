package store_test

import (
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"testing"

	"github.com/pemba-authz/pemba/internal/planted"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// TestPlantedBugs proves that the tests find bugs. It runs them with one planted bug at a
// time; each time, they must fail and say what shows the bug.
func TestPlantedBugs(t *testing.T) {
	testenv.Long(t, "builds the package again")
	binary := planted.BuildTests(t, "../..")
	finds := func(bug, test, prints string) {
		t.Run(bug, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), binary, "-test.run", test)
			cmd.Env = append(os.Environ(), planted.Env+"="+bug, "PEMBA_SOAK=")
			if out, err := cmd.CombinedOutput(); err == nil || !regexp.MustCompile(prints).Match(out) {
				t.Errorf("%s should fail and print %q (%v):\n%s", test, prints, err, out)
			}
		})
	}
	const world = `(?s)--- FAIL: TestWorlds.*# World `
	finds("stale_cache", "^TestWorlds$", world)                                        // the cache is outdated after a delete
	finds("stale_answer", "^TestWorlds$", world)                                       // a cached answer lacks some of its dependencies
	finds("stale_list", "^TestWorlds$", world)                                         // a member list answers for a subject that has changed
	finds("blind_verify", "^TestVerifyFinds$", "--- FAIL: TestVerifyFinds/a_document") // the state hash is not compared
	if runtime.GOOS == "linux" {
		finds("lost_table", "^TestShortage$/^msync$", "LOST: ") // nobody notices that a compaction lost data
	}
}

package engine_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/planted"
)

// TestPlantedBugs proves that the tests of random worlds find bugs. It runs
// them with one planted bug at a time; each time, they must fail and print a world
// that shows the bug.
func TestPlantedBugs(t *testing.T) {
	testenv.Long(t, "builds the package again")
	binary := planted.BuildTests(t, "..")
	for _, bug := range []string{
		"cut_denial", "lost_exclusion", "caveat_and_or", "caveat_error",
		"sets_groups", "sets_arrows", "sets_operators", "sets_resolved", "sets_before", "sets_objects", "sets_kept",
		"derived_rows_stay", "derived_named", "derived_index", "race_guards",
	} {
		t.Run(bug, func(t *testing.T) {
			finds := "TestWorlds"
			evidence := "# World "
			switch {
			case strings.HasPrefix(bug, "sets_"):
				finds = "TestPermissionSets"
			case bug == "derived_index": // random worlds are too short for its three steps
				finds = "TestSuspensionReachesNewDerivedSet"
				evidence = "computed anew"
			case strings.HasPrefix(bug, "derived_"):
				finds = "TestDerivedSetsInRandomWorlds"
			case strings.HasPrefix(bug, "race_"):
				finds = "TestGuardedSubjectsEqualTheReference"
			}
			cmd := exec.Command(binary, "-test.run", "^"+finds+"$")
			if strings.HasPrefix(bug, "derived_") {
				cmd.Args = append(cmd.Args, "-test.short")
			}
			if bug == "sets_kept" { // one world in some thousand shows it, and 2761 does
				cmd.Args = append(cmd.Args, "-seed", "2700", "-setworlds", "100")
			}
			cmd.Env = append(os.Environ(), planted.Env+"="+bug, "PEMBA_SOAK=")
			out, err := cmd.CombinedOutput()
			switch {
			case err == nil:
				t.Errorf("%s passes in spite of %s", finds, bug)
			case !strings.Contains(string(out), "--- FAIL: "+finds) || !strings.Contains(string(out), evidence):
				t.Errorf("with %s %s does not print a world:\n%s", bug, finds, out)
			}
		})
	}
}

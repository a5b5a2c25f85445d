package planted

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

const moduleRoot = "../../.."

// TestBugsApply reports an outdated patch in the short tier, which builds none of them.
func TestBugsApply(t *testing.T) {
	if _, err := Overlay(t.TempDir(), moduleRoot); err != nil {
		t.Fatalf("bugs.go: %v", err)
	}
	_, err := Overlay(t.TempDir(), moduleRoot, Patch{Dir: "engine", Old: "no such source text"})
	if err == nil || !strings.Contains(err.Error(), "0 times") {
		t.Errorf("a patch that matches nothing: %v", err)
	}
}

// TestShortTestsFindBugs proves that `make test` guards each of these safety conditions in the
// package that implements it.
func TestShortTestsFindBugs(t *testing.T) {
	testenv.Long(t, "builds each of these packages again")
	for dir, finders := range map[string]map[string]string{
		"internal/replica": {
			"read_non_voters":   "TestReadIgnoresEarlierResponses",
			"read_unapplied":    "TestReadWaitsForCommitIndex",
			"default_stale":     "TestAcknowledgedReadWaitsForAcknowledgedWrite",
			"write_unconfirmed": "TestConfirmWrite",
			"install_old_keys":  "TestSnapshotsCarryClientState",
			"install_unsigned":  "TestSnapshotsCarryClientState",
			"restart_unsigned":  "TestSnapshotsCarryClientState",
			"batch_not_applied": "TestUnansweredBatchIsInDoubt",
			"term_unsaved":      "TestTermIsStoredWithItsEntries",
		},
		"internal/replica/internal/raftlog": {"vote_page_ignored": "TestVoteJournal"},
		"internal/store":                    {"install_old_sweeps": "TestLoadRestartsPaginatedDeletes"},
		"internal/graph":                    {"overlay_cached": "TestOverlaySharesNoResults", "merge_shift": "TestMergeRenumbers"},
		"internal/portal":                   {"enclosing_groups": "TestRemaining_AgreesWithEngine"},
		"cmd/pemba/internal/backupcmd":      {"restore_unverified": "TestRestoreComparesItsDirectory"},
		"internal/backend/largechange": {
			"streamed_traits":  "TestImportOrdersChangedTraits",
			"ended_suspension": "TestChangeStopsWithItsSuspension",
		},
		"internal/backend": {
			"import_reserved": "TestAdmissionRules",
			"import_stores":   "TestAdmissionRules",
		},
		"client": {
			"rate_limit_final": "TestRetryAndFailover",
			"deadline_stays":   "TestRetryAndFailover",
		},
	} {
		t.Run(dir, func(t *testing.T) {
			binary := buildAlone(t, dir)
			run := func(test, bug string) ([]byte, error) {
				cmd := exec.CommandContext(t.Context(), binary, "-test.short", "-test.run", "^"+test+"$")
				cmd.Dir = filepath.Join(moduleRoot, dir)
				cmd.Env = append(os.Environ(), Env+"="+bug)
				testenv.Bind(cmd)
				return cmd.CombinedOutput()
			}
			for bug, test := range finders {
				if out, err := run(test, ""); err != nil {
					t.Errorf("%s fails without a bug: %v\n%s", test, err, out)
				}
				out, err := run(test, bug)
				if err == nil || !strings.Contains(string(out), "--- FAIL: "+test) {
					t.Errorf("%s should fail with %s (%v):\n%s", test, bug, err, out)
				}
				t.Logf("with %s:\n%s", bug, out)
			}
		})
	}
}

// buildAlone builds the tests of a package with only its own bugs, and without cgo, so that its
// dependencies come from the build cache of `make test`.
func buildAlone(t *testing.T, dir string) string {
	t.Helper()
	own := slices.DeleteFunc(slices.Clone(bugs), func(p Patch) bool { return p.Dir != dir })
	overlay, err := overlayOf(t.TempDir(), moduleRoot, own, nil)
	if err != nil {
		t.Fatal(err)
	}
	binary := filepath.Join(t.TempDir(), "planted.test")
	cmd := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-ldflags=-w", "-overlay", overlay, "-o", binary)
	cmd.Dir = filepath.Join(moduleRoot, dir)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("building the tests with planted bugs: %v\n%s", err, out)
	}
	return binary
}

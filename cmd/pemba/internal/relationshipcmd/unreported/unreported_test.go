package unreported

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/protocol/changeid"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func begin(t *testing.T, command, target string) *Change {
	t.Helper()
	c, err := Begin(Run{Command: command, Target: target, ID: changeid.New(), Knows: func(changeid.ID) bool { return target == "member" }})
	must(t, err)
	t.Cleanup(c.Keep)
	return c
}

func TestOnlyARepetitionHasTheSameID(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	first := begin(t, "import", "production")
	expectNew := func(what, command, target string) {
		c := begin(t, command, target)
		if c.ID == first.ID {
			t.Fatalf("%s continues the change", what)
		}
		must(t, c.Remove())
	}
	expectNew("a concurrent run", "import", "production")
	first.Keep()
	expectNew("another command", "delete", "production")
	expectNew("another cluster", "import", "staging")
	for _, target := range []string{"production", "member"} {
		c := begin(t, "import", target)
		if c.ID != first.ID {
			t.Errorf("the repetition on %s is a new change", target)
		}
		c.Keep()
	}
	must(t, os.Chtimes(first.lock.Path(), time.Time{}, time.Now().Add(-maxAge)))
	expectNew("a much later run", "import", "production")
}

func TestRecordsAreBounded(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "not ours"), nil, 0o600))
	for range maxFiles + 5 {
		must(t, os.WriteFile(filepath.Join(dir, hash("a")+"-"+hash("b")+"-"+changeid.New().String()), nil, 0o600))
	}
	names, err := prune(dir)
	must(t, err)
	left, err := os.ReadDir(dir)
	must(t, err)
	if len(names) != maxFiles || len(left) != maxFiles+1 {
		t.Errorf("%d records and %d files are left", len(names), len(left))
	}
}

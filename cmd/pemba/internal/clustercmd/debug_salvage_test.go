package clustercmd

import (
	"bytes"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/testenv/clitest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func filesOf(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	must(t, filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		var data []byte
		if err == nil && !e.IsDir() {
			data, err = os.ReadFile(name)
		}
		files[name] = string(data)
		return err
	}))
	return files
}

func TestSalvage(t *testing.T) {
	const source = "definition user {}\ndefinition document {\n\trelation banned: user\n}\n"
	const ban = "document:plan#banned@user:mallory"
	n, dir := clitest.StartNode(t, clitest.QuietApp(), source)
	clitest.Write(t, cli.NewClient(n.Conn), v1.RelationshipUpdate_OPERATION_TOUCH, ban)
	out := filepath.Join(t.TempDir(), "salvaged.txt")
	if code := clitest.QuietApp().Report(salvage(t.Context(), clitest.QuietApp(), dir, out)); code != cli.ExitUnavailable || len(filesOf(t, filepath.Dir(out))) != 1 {
		t.Errorf("a directory in use: exit code %d, files %q", code, filesOf(t, filepath.Dir(out)))
	}
	must(t, n.Stop())
	if code := clitest.QuietApp().Report(salvage(t.Context(), clitest.QuietApp(), dir, filepath.Join(dir, "db", "out"))); code != cli.ExitUsage {
		t.Errorf("a file in the directory: exit code %d", code)
	}

	expect := func(what string, wantCode int, wantTexts ...string) {
		t.Helper()
		before := filesOf(t, dir)
		code := clitest.QuietApp().Report(salvage(t.Context(), clitest.QuietApp(), dir, out))
		text := "\n" + filesOf(t, filepath.Dir(out))[out]
		for _, want := range wantTexts {
			if code != wantCode || !strings.Contains(text, want) {
				t.Errorf("%s: want exit code %d and %q, got %d and %s", what, wantCode, want, code, text)
			}
		}
		if !maps.Equal(before, filesOf(t, dir)) {
			t.Errorf("%s: the directory has changed", what)
		}
	}
	expect("intact", cli.ExitOK, "\n"+ban+"\n", "no damage found", "import: --replace document\n")
	if got := filesOf(t, filepath.Dir(out))[out+schemaSuffix]; got != source {
		t.Errorf("the schema is %q", got)
	}

	tables, err := filepath.Glob(filepath.Join(dir, "db", "*.sst"))
	if err != nil || len(tables) != 1 {
		t.Fatalf("tables: %v, %v", tables, err)
	}
	table, err := os.ReadFile(tables[0])
	must(t, err)
	must(t, os.WriteFile(tables[0], bytes.Replace(table, []byte("mallory\xff"), []byte("mallorx\xff"), 1), 0o600))
	expect("a flipped ban", cli.ExitNegative, "\n"+ban+"\n", "kept, only in the reverse index: "+ban, "result matches", "wrong checksum")

	must(t, os.WriteFile(tables[0], append(make([]byte, 200), table[200:]...), 0o600))
	expect("a broken block", cli.ExitNegative, "REVIEW NEEDED", "wrong checksum")

	// The store alone cannot tell that it has lost all of its newest writes.
	must(t, os.Remove(tables[0]))
	must(t, os.Truncate(filepath.Join(dir, "db", "MANIFEST"), 16))
	must(t, os.RemoveAll(filepath.Join(dir, "CHECKPOINT")))
	expect("lost writes", cli.ExitNegative, "the log has 2 writes")

	must(t, os.RemoveAll(filepath.Join(dir, "raft")))
	expect("no log", cli.ExitNegative, "may be missing")
}

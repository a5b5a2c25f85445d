package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// TestDocsExcerpts checks that the code in the tutorials is taken from tested programs.
func TestDocsExcerpts(t *testing.T) {
	compact := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	files, err := filepath.Glob("../../examples/notes/*/*.*")
	if err != nil {
		t.Fatal(err)
	}
	var sources string
	for _, file := range append(files, "../../examples/notes/schema.zed", "../../embedded/example_test.go", "../../testdata/clients/openapi/client.ts") {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		sources += compact(string(text))
	}
	all := pages(t)
	for name, kinds := range map[string][]string{
		"docs/first-application.md": {"go", "js", "text"}, "docs/embedding.md": {"go"}, "docs/testing.md": {"ts"},
	} {
		blocks := slices.DeleteFunc(blocksOf(all[name]), func(b block) bool { return !slices.Contains(kinds, b.kind) })
		if len(blocks) == 0 {
			t.Errorf("%s has no excerpts", name)
		}
		for _, b := range blocks {
			if !strings.Contains(sources, compact(b.text)) {
				t.Errorf("%s:%d: the excerpt differs from its source", name, b.line)
			}
		}
	}
}

// TestDocsNodeApplication runs the tutorial's Node.js test with the npm package of this tree.
func TestDocsNodeApplication(t *testing.T) {
	testenv.Long(t, "needs Node.js")
	testenv.Tool(t, "node", "Node.js 20.19 or newer")
	dir := t.TempDir()
	kit := filepath.Join(dir, "node_modules", "@pemba-authz", "pemba")
	if err := errors.Join(
		os.CopyFS(dir, os.DirFS("../../examples/notes")),
		os.CopyFS(kit, os.DirFS("../../deploy/npm")),
		os.WriteFile(filepath.Join(kit, "package.json"), []byte(`{"type":"module","exports":"./index.js"}`), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	c := exec.CommandContext(t.Context(), "node", "--test", "node/app.test.mjs")
	c.Dir, c.Env = dir, append(os.Environ(), "PEMBA_BINARY=pemba")
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

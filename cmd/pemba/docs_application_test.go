package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestDocsExcerpts checks that the code in the tutorials is taken from tested programs.
func TestDocsExcerpts(t *testing.T) {
	compact := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	files, err := filepath.Glob("../../examples/notes/*/*.*")
	if err != nil {
		t.Fatal(err)
	}
	var sources string
	for _, file := range append(files, "../../examples/notes/schema.zed", "../../embedded/example_test.go") {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		sources += compact(string(text))
	}
	all := pages(t)
	for name, kinds := range map[string][]string{
		"docs/first-application.md": {"go", "js", "text"}, "docs/embedding.md": {"go"},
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

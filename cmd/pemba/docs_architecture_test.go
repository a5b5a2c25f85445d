package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestDocsArchitecture checks that every path in the architecture pages exists, and that
// the tables of packages leave none out.
func TestDocsArchitecture(t *testing.T) {
	paths := regexp.MustCompile("`((?:client|cmd|console|embedded|engine|examples|internal|pembatest|schema|server)(?:/[^` ]+)?)`")
	var mapped []string
	for _, page := range []string{"architecture.md", "design.md"} {
		text, err := os.ReadFile("../../docs/internals/" + page)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			for _, m := range paths.FindAllStringSubmatch(line, -1) {
				if found, _ := filepath.Glob("../../" + strings.TrimSuffix(m[1], "/...")); len(found) == 0 {
					t.Errorf("%s names %s, which does not exist", page, m[1])
				}
				if strings.HasPrefix(line, "| `") {
					mapped = append(mapped, m[1])
				}
			}
		}
	}
	for name := range packageImports(t) {
		if !slices.ContainsFunc(mapped, func(path string) bool {
			root, tree := strings.CutSuffix(path, "...")
			return path == name || tree && strings.HasPrefix(name+"/", root)
		}) {
			t.Errorf("architecture.md has no row for %s", name)
		}
	}
}

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestDocsModels validates the example models, and checks that the modelling guide
// quotes each one accurately.
func TestDocsModels(t *testing.T) {
	const dir = "../../examples/models"
	if out, err := exec.CommandContext(t.Context(), "pemba", "validate", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	guide := pages(t)["docs/model/patterns.md"]
	words := func(s string) string { return strings.Join(strings.Fields(s), " ") }
	for _, file := range files {
		model, err := os.ReadFile(filepath.Join(dir, file.Name()))
		if err != nil {
			t.Fatal(err)
		}
		_, section, _ := strings.Cut(guide, "examples/models/"+file.Name())
		section, _, _ = strings.Cut(section, "\n## ")
		blocks := blocksOf(section)
		if len(blocks) == 0 {
			t.Errorf("docs/model/patterns.md does not show %s", file.Name())
		}
		for _, b := range blocks {
			if !strings.Contains(words(string(model)), words(b.text)) {
				t.Errorf("docs/model/patterns.md shows text that is not in %s:\n%s", file.Name(), b.text)
			}
		}
	}
}

// TestExamplesAreCovered requires a test for every rule of every example.
func TestExamplesAreCovered(t *testing.T) {
	files := []string{"../../examples/models", "../../examples/recipes/agents.yaml", "../../examples/recipes/gateway/projects.yaml"}
	for _, pattern := range []string{"*.zed", "*_test.yaml"} {
		found, err := filepath.Glob("../../examples/*/" + pattern)
		if err != nil || len(found) == 0 {
			t.Fatalf("%s: %v, %v", pattern, found, err)
		}
		files = append(files, found...)
	}
	out, err := exec.CommandContext(t.Context(), "pemba", append([]string{"validate", "--min-coverage=100"}, files...)...).CombinedOutput()
	if err != nil || strings.Contains(string(out), "EXEMPTION") {
		t.Fatalf("%v\n%s", err, out)
	}
}

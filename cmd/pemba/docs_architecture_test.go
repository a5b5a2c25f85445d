package main

import (
	"os"
	"regexp"
	"slices"
	"testing"
)

// TestDocsArchitecture checks that the table of directories has the order that TestLayers enforces.
func TestDocsArchitecture(t *testing.T) {
	text, err := os.ReadFile("../../docs/internals/architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	section := regexp.MustCompile(`(?s)\n## The tree\n.*?\n## `).Find(text)
	var shown [][]string
	for _, cell := range regexp.MustCompile("(?m)^\\| `[^|]*").FindAll(section, -1) {
		var dirs []string
		for _, m := range regexp.MustCompile("`([^`]+)`").FindAllSubmatch(cell, -1) {
			dirs = append(dirs, string(m[1]))
		}
		shown = append(shown, dirs)
	}
	slices.Reverse(shown)
	if !slices.EqualFunc(shown, layers, slices.Equal) {
		t.Errorf("architecture.md shows, from the bottom up:\n%v\nthe layers are:\n%v", shown, layers)
	}
}

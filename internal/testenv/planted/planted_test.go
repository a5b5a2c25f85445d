package planted

import (
	"strings"
	"testing"
)

// TestBugsApply reports an outdated patch in the short tier, which builds none of them.
func TestBugsApply(t *testing.T) {
	if _, err := Overlay(t.TempDir(), "../../.."); err != nil {
		t.Fatalf("bugs.go: %v", err)
	}
	_, err := Overlay(t.TempDir(), "../../..", Patch{Dir: "engine", Old: "no such source text"})
	if err == nil || !strings.Contains(err.Error(), "0 times") {
		t.Errorf("a patch that matches nothing: %v", err)
	}
}

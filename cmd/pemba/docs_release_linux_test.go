package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// pageEdit replaces text in a page of the last release's manual.
type pageEdit struct{ page, old, new string }

// brokenExamples has the edits without which the last release's examples fail, by the
// beginning of the row in docs/operate/upgrading.md that announces the break. An edit
// takes the row's step, or expects what the row says that users see.
var brokenExamples = map[string][]pageEdit{}

// TestLastReleaseManual runs the examples of the last release's manual against this tree.
// Each failure is a regression, or needs a row in Upgrading and an entry in brokenExamples.
func TestLastReleaseManual(t *testing.T) {
	testenv.Long(t, "runs a whole manual")
	upgrading := pages(t)["docs/operate/upgrading.md"]
	tree := lastReleaseTree(t)
	for row, edits := range brokenExamples {
		if !strings.Contains(upgrading, "\n| "+row) {
			t.Errorf("docs/operate/upgrading.md has no row that begins with %q", row)
		}
		for _, edit := range edits {
			edit.apply(t, tree)
		}
	}

	// These tests find the manual and its files relative to the working directory.
	t.Chdir(filepath.Join(tree, "cmd/pemba"))
	t.Run("commands", TestCommandsExist)
	t.Run("variables", TestVariablesExist)
	t.Run("models", TestDocsModels)
	t.Run("coverage", TestExamplesAreCovered)
	t.Run("pages", TestDocs)
	t.Run("postgres", TestDocsWithPostgres)
}

func (e pageEdit) apply(t *testing.T, tree string) {
	t.Helper()
	file := filepath.Join(tree, e.page)
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(text), e.old) {
		t.Fatalf("the release's %s does not contain %q: update brokenExamples", e.page, e.old)
	}
	edited := strings.ReplaceAll(string(text), e.old, e.new)
	if err := os.WriteFile(file, []byte(edited), 0o600); err != nil {
		t.Fatal(err)
	}
}

// lastReleaseTree returns a directory with the files of the Makefile's RELEASE.
func lastReleaseTree(t *testing.T) string {
	t.Helper()
	testenv.Tool(t, "git", "git")
	testenv.Tool(t, "tar", "tar")
	makefile, err := os.ReadFile("../../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	match := regexp.MustCompile(`(?m)^RELEASE +:= (\S+)`).FindSubmatch(makefile)
	if match == nil {
		t.Fatal("the Makefile does not set RELEASE")
	}
	commit := string(match[1])

	archive := filepath.Join(t.TempDir(), "release.tar")
	out, err := exec.CommandContext(t.Context(), "git", "-C", "../..", "archive", "-o", archive, commit).CombinedOutput()
	if err != nil {
		t.Fatalf("cannot read commit %s (%v): in a shallow clone, run git fetch --unshallow\n%s", commit, err, out)
	}
	tree := t.TempDir()
	out, err = exec.CommandContext(t.Context(), "tar", "-xf", archive, "-C", tree).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return tree
}

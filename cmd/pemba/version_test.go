package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/cli"
)

// TestVersion checks every copy of cli.Version. With -write-reference it updates them.
func TestVersion(t *testing.T) {
	const examples = `pemba[-_:]|x64-|[@/]v|version: |Pemba, such as `
	for glob, prefix := range map[string]string{
		"deploy/helm/pemba/Chart.yaml":       `\nversion: |appVersion: "`,
		"deploy/kubernetes/*.yaml":           `newTag: |/version: "?|pemba:`,
		"deploy/actions/validate/action.yml": examples,
		"deploy/gitlab/validate.yml":         examples,
		"docs/start/install.md":              examples,
		"docs/build/clients.md":              examples,
		"docs/migrate/*.md":                  `image: pemba:`,
		"docs/model/testing.md":              examples,
		"docs/reference/testing.md":          examples,
		"editors/vscode/package*.json":       `"name": "pemba",[^{]*?"version": "`,
	} {
		pattern := regexp.MustCompile(`(` + prefix + `)\d+\.\d+\.\d+`)
		files, _ := filepath.Glob("../../" + glob) // no match fails below
		found := false
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			found = found || pattern.Match(text)
			want := pattern.ReplaceAll(text, []byte("${1}"+cli.Version))
			if string(want) == string(text) {
				continue
			}
			if !*writeReference {
				t.Errorf("%s names a version other than %s: run go test ./cmd/pemba -run TestVersion -write-reference", file, cli.Version)
			} else if err := os.WriteFile(file, want, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if !found {
			t.Errorf("%s has no version that matches %s", glob, pattern)
		}
	}
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	if _, newest, _ := strings.Cut(string(changelog), "\n## "); err != nil || !strings.HasPrefix(newest, "["+cli.Version+"]") {
		t.Errorf("the first section of CHANGELOG.md is %.20q, want %s: %v", newest, cli.Version, err)
	}
}

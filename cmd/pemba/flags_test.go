package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/pemba-authz/pemba/internal/cli"
)

func TestDurationFlags(t *testing.T) {
	for _, c := range cli.Commands(newRoot(&cli.App{})) {
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if !strings.HasPrefix(f.Value.Type(), "duration") {
				return
			}
			for text, want := range map[string]string{"30d": "720h0m0s", "1d12h": "36h0m0s", "90s": "1m30s", "0": "0s", "30": "", "1d-1h": "", "999999d": ""} {
				if err := f.Value.Set(text); (err != nil) != (want == "") || err == nil && f.Value.String() != want {
					t.Errorf("%s --%s %s: got %s, %v; want %q", c.CommandPath(), f.Name, text, f.Value, err, want)
				}
			}
		})
	}
}

// Time flags are strings, so the tree does not show their parser.
func TestCommandsUseOneTimeParser(t *testing.T) {
	files, err := filepath.Glob("internal/*/*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("no sources: %v", err)
	}
	parser := regexp.MustCompile(`\b(time\.Parse\w*|engine\.ParseTime|TimeVarP?)\(`)
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		// spellings.go compares the values of a caveat's context, whose syntax is the engine's.
		exempt := strings.HasSuffix(name, "_test.go") || filepath.Base(name) == "spellings.go"
		if call := parser.Find(text); call != nil && !exempt {
			t.Errorf("%s calls %s): use package moment", name, call)
		}
	}
}

func TestConfirmationFlags(t *testing.T) {
	asks := regexp.MustCompile(`(?i)(without|skips?( the)?|for) confirmation|do not ask|asks (you|first)|"y"|--yes`)
	for _, c := range cli.Commands(newRoot(&cli.App{})) {
		if phrase := asks.FindString(c.Long + c.LocalFlags().FlagUsages()); phrase != "" && c.Flag("yes") == nil {
			t.Errorf("the help of %s says %q, but it has no --yes", c.CommandPath(), phrase)
		}
	}
}

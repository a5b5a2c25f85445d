package main

import (
	"strings"
	"testing"
)

// TestForeignGuide checks that the guide has every row of the tables, and that no row is
// hidden by an earlier one. TestCommandsExist then checks the flags that they advise.
func TestForeignGuide(t *testing.T) {
	guide := strings.ReplaceAll(pages(t)[foreignGuide], "`", "")
	commands := allWords().commands
	for _, p := range []foreignServer{spiceDBServer, openFGAServer} {
		for _, s := range append([]foreignSetting{{p.same, "the same flag"}}, p.settings...) {
			if row := "| " + strings.ReplaceAll(s.names, " ", ", ") + " | " + s.advice + " |"; !strings.Contains(guide, row) {
				t.Errorf("%s lacks %s", foreignGuide, row)
			}
		}
		for _, s := range p.settings {
			for name := range strings.FieldsSeq(s.names) {
				if got := p.advice(name); got != s.advice {
					t.Errorf("%s: %q, want %q", name, got, s.advice)
				}
			}
		}
		for name := range strings.FieldsSeq(p.same) {
			if !commands["serve"].flags["--"+name] && !commands["serve-testing"].flags["--"+name] {
				t.Errorf("there is no flag --%s", name)
			}
		}
	}
}

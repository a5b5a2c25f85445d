package servecmd

import (
	"os"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
)

// TestForeignGuide checks that the guide has every row of the tables, and that no row is
// hidden by an earlier one. TestCommandsExist then checks the flags that they advise.
func TestForeignGuide(t *testing.T) {
	page, err := os.ReadFile("../../../../" + foreignGuide)
	if err != nil {
		t.Fatal(err)
	}
	guide := strings.ReplaceAll(string(page), "`", "")
	a := &cli.App{}
	serving, mock := Command(a), TestingCommand(a)
	a.SetRoot(cli.Group("pemba", "", "", serving, mock))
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
			if serving.Flag(name) == nil && mock.Flag(name) == nil {
				t.Errorf("there is no flag --%s", name)
			}
		}
	}
}

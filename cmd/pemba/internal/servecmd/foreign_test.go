package servecmd

import (
	"os"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/cli"
)

// TestForeignGuide checks that the manual has every row of each table, and that no row is
// hidden by an earlier one. TestCommandsExist then checks the flags that they advise.
func TestForeignGuide(t *testing.T) {
	a := &cli.App{}
	serving, mock := Command(a), TestingCommand(a)
	a.SetRoot(cli.Group("pemba", "", "", serving, mock))
	for _, p := range []foreignServer{spiceDBServer, openFGAServer} {
		page, err := os.ReadFile("../../../../docs/reference/migration-settings.md")
		if err != nil {
			t.Fatal(err)
		}
		_, table, _ := strings.Cut(strings.ReplaceAll(string(page), "`", ""), "flag or "+p.prefix)
		table, _, _ = strings.Cut(table, "\n## ")
		for _, s := range append([]foreignSetting{{p.same, "the same flag"}}, p.settings...) {
			if row := "| " + strings.ReplaceAll(s.names, " ", ", ") + " | " + s.advice + " |"; !strings.Contains(table, row) {
				t.Errorf("migration-settings.md: the table for %s lacks %s", p.prefix, row)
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

func TestForeignGuideChoice(t *testing.T) {
	spiceDB, openFGA := spiceDBServer.guide, openFGAServer.guide
	for line, want := range map[string]string{
		"serve datastore-engine grpc-tls-cert-path": spiceDB,
		"serve datastore-engine authn-method":       openFGA,

		"run datastore-engine": openFGA,
		"datastore":            spiceDB,
		"migrate":              spiceDB + " or " + openFGA,
	} {
		words := strings.Fields(line)
		if got := foreignGuides(words[0], words[1:]); got != want {
			t.Errorf("%s: %q, want %q", line, got, want)
		}
	}
}

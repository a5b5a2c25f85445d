package coverage

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/openfga/language/pkg/go/transformer"

	"github.com/pemba-authz/pemba/engine"
)

const positionsModel = `model
  schema 1.1
type user
type doc
  relations
    define parent: [doc]
    define banned: [user]
    define viewer: ([user, user with or_not, # comment, or more
      user:*] or viewer from parent) but not banned
condition or_not(x: int) {
  x > 1
}
`

// TestModelPositions reads the text at each rule's place, in each form of a model.
func TestModelPositions(t *testing.T) {
	model, err := transformer.TransformDSLToJSON(positionsModel)
	if err != nil {
		t.Fatal(err)
	}
	inText := []string{"banned", "or_not(", "[user, user with", "viewer from parent"}
	for name, c := range map[string]struct {
		store, file, model string
		want               []string
	}{
		"file":   {"model_file: m.fga", "m.fga", strings.ReplaceAll(positionsModel, "\n", "\r\n"), inText},
		"inline": {"name: x\nmodel: |\n  " + strings.ReplaceAll(positionsModel, "\n", "\n  "), "unused", "", inText},
		"JSON":   {"model_file: m.json", "m.json", model, []string{`{"computedUserset"`, `{"name"`, `{"this"`, `{"tupleToUserset"`}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			store := filepath.Join(dir, "store.fga.yaml")
			if err := errors.Join(os.WriteFile(store, []byte(c.store), 0o600), os.WriteFile(filepath.Join(dir, c.file), []byte(c.model), 0o600)); err != nil {
				t.Fatal(err)
			}
			s, err := OfStore(store, engine.Engine{}, 0)
			if err != nil {
				t.Fatal(err)
			}
			report, err := Measure(t.Context(), []*Suite{s}, Options{})
			if err != nil || len(report.Rules) != len(c.want) {
				t.Fatalf("%v\n%s", err, describe(report))
			}
			for i, rule := range report.Rules {
				text, err := os.ReadFile(rule.At.File)
				if err != nil {
					t.Fatal(err)
				}
				at := strings.Split(string(text), "\n")[rule.At.Line-1][rule.At.Column-1:]
				if !strings.HasPrefix(at, c.want[i]) {
					t.Errorf("%s is at %.40q", rule.Text, at)
				}
			}
		})
	}
}

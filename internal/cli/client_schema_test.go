package cli

import (
	"testing"

	"github.com/pemba-authz/pemba/internal/protocol/importstate"
)

// A source that took a suspended permission for nil would drop bans as harmless bad rows.
func TestSuspendedSchemaKeepsItsRules(t *testing.T) {
	const head = "definition user {}\ndefinition doc {\nrelation viewer: user\nrelation banned: user\npermission view = "
	s := importstate.Suspension{Permissions: []string{"doc#view"}, Text: head + "viewer - banned\n}"}
	if compiled, err := (StoredSchema{Text: head + "nil\n}" + s.Definition()}).Compile(); err != nil || compiled.Source() != s.Text {
		t.Errorf("the original schema was not compiled: %v", err)
	}
}

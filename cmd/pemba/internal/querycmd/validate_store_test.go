package querycmd

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/pemba-authz/pemba/internal/cli/nodeserver"
)

// TestValidateLargeStoreTest: a test with more tuples than a request may carry still runs,
// and other tests do not see them.
func TestValidateLargeStoreTest(t *testing.T) {
	const check = "  check:\n  - {user: 'user:149', object: 'doc:1', assertions: {viewer: true}}\n"
	text := "model: |\n  model\n    schema 1.1\n  type user\n  type doc\n    relations\n      define viewer: [user]\ntests:\n- name: large\n  tuples:\n"
	for i := range 150 {
		text += fmt.Sprintf("  - {user: 'user:%d', relation: viewer, object: 'doc:1'}\n", i)
	}
	name := filepath.Join(t.TempDir(), "store.fga.yaml")
	if err := os.WriteFile(name, []byte(text+check+"- name: next\n"+check), 0o600); err != nil {
		t.Fatal(err)
	}
	r, err := reportOnStore(t.Context(), nodeserver.New, name)
	if err != nil || len(r.outcomes) != 2 || r.outcomes[0].result() != "pass" || r.outcomes[1].result() != "fail" {
		t.Errorf("%+v, %v; want a pass and a failure", r.outcomes, err)
	}
}

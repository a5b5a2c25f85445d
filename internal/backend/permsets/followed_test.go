package permsets_test

import (
	"testing"

	"github.com/pemba-authz/pemba/internal/backend/permsets"
	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/schema"
)

func TestResolve(t *testing.T) {
	const text = `definition user {}
		definition robot {}
		definition document {
			relation viewer: user
			relation scanner: robot
			permission view = viewer
			permission export = nil
			permission both = viewer & scanner
		}`
	for _, marker := range []string{"", importstate.CopyInProgress, importstate.WriteInProgress} {
		source := text
		if marker != "" {
			source += "\ndefinition " + marker + " {}"
		}
		s, err := schema.Compile(source, schema.Options{})
		if err != nil {
			t.Fatal(err)
		}
		for names, want := range map[[3]string]string{
			{"document", "view", "user"}:    "rows",
			{"document", "viewer", "user"}:  "rows",
			{"document", "view", "robot"}:   "empty",
			{"document", "export", "user"}:  "empty",
			{"document", "both", "user"}:    "empty",
			{"document", "print", "user"}:   "missing",
			{"folder", "view", "user"}:      "missing",
			{"document", "export", "guest"}: "missing",
		} {
			_, _, err := permsets.ResolveFollowed(s, names[0], names[1], names[2])
			if (err == nil) != (want == "rows") || permsets.IsEmpty(err) != (want == "empty") {
				t.Errorf("%v with marker %q: %v, want %s", names, marker, err, want)
			}
			refused := want == "missing" || want == "empty" && marker == ""
			if got := permsets.FollowRefusal(s, err); (got != nil) != refused {
				t.Errorf("%v with marker %q: refusal %v, want one: %t", names, marker, got, refused)
			}
		}
	}
}

package pembaapi_test

import (
	"fmt"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

const (
	generalProperty = "// property closed = private(*)\n"
	provedPart      = `definition one/doc {
	relation viewer: user
	relation banned: user
	permission view = viewer - banned
	// property no_banned = exclusive(*, banned)
}
`
	provedRest = `definition user {}
definition marker/doc {
	relation source: one/doc
	permission marker_view = source->view
	// property marker_rule = implies(marker_view, source->viewer)
}
`
	provedSchema = generalProperty + provedPart + provedRest
)

type propertyServer struct{ *servertest.ScopeServer }

func startPropertyServer(t *testing.T) propertyServer {
	s := propertyServer{servertest.StartScopeServer(t, nil, "one types=one/*,user writes=one/*")}
	s.Must("root", "/WriteSchema", fmt.Sprintf("schema: %q", provedSchema))
	return s
}

func (s propertyServer) expect(key, method, request, want string) {
	s.Helper()
	responses, err := s.Ask(key, method, request)
	if got := fmt.Sprint(responses, err); !strings.Contains(got, want) {
		s.Errorf("%s:\n%s\nwant %q", method, got, want)
	}
}

func unbanned(text string) string { return strings.Replace(text, "viewer - banned", "viewer", 1) }

func TestWritesNeedProofs(t *testing.T) {
	s := startPropertyServer(t)
	before := s.Replica.Head()
	const refuted = "line 6, column 5: property no_banned is refuted for one/doc#view"
	text := fmt.Sprintf("schema_text: %q", unbanned(provedSchema))
	s.expect("root", "/WriteSchema", fmt.Sprintf("schema: %q", unbanned(provedSchema)), refuted)
	s.expect("root", "/WriteSchemaText", text, refuted)
	s.expect("root", "/WriteSchemaText", text+` parts: "one/*"`, refuted)
	s.expect("root", "/ReviewSchema", text, refuted)
	s.expect("root", "/DiagnoseSchema", text, "property no_banned is refuted")
	s.expect("root", "/RunSandbox", "files {"+text+"}", "property no_banned is refuted")
	renamed := strings.NewReplacer("relation banned", "relation blocked", "- banned", "- blocked").Replace(provedSchema)
	s.expect("root", "/RenameRelations", fmt.Sprintf(`schema_text: %q renames: "one/doc#banned=blocked"`, renamed), "one/doc#banned is renamed")
	if _, err := server.BootstrapSchema(t.Context(), server.Config{Replica: s.Replica}, unbanned(provedSchema)); !strings.Contains(fmt.Sprint(err), refuted) {
		t.Errorf("bootstrap: %v", err)
	}
	if s.Replica.Head() != before {
		t.Error("a refused schema was written")
	}
}

func TestPropertiesOfParts(t *testing.T) {
	s := startPropertyServer(t)
	edited := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(provedPart) }
	for text, want := range map[string]string{
		unbanned(provedPart):                     "line 5, column 5: property no_banned is refuted",
		edited("viewer: user", "viewer: user:*"): "the statement closed is refuted, ",
		edited("viewer - banned", "(viewer + own) - banned\nrelation own: user"): "a statement outside the key's types is not proved",
		"// property mine = private(view)\n" + provedPart:                        "line 1, column 4: the statement is outside the part",
	} {
		s.Tells("/WriteSchema", fmt.Sprintf("schema: %q", text), want)
		s.Tells("/ReviewSchema", fmt.Sprintf("schema_text: %q", text), want)
	}

	extended := provedPart + "definition one/folder {}\n"
	s.Must("one", "/WriteSchema", fmt.Sprintf("schema: %q", extended))
	s.Tells("/ReadSchema", "", "property no_banned")
	s.expect("root", "/ReadSchema", "", "property closed")
	s.expect("root", "/ReadSchema", "", "property marker_rule")

	stale := generalProperty + strings.Replace(extended, "// property no_banned = exclusive(*, banned)", "", 1) + provedRest
	s.expect("root", "/WriteSchema", fmt.Sprintf("schema: %q", stale), "one/doc no longer states")
	if _, err := server.BootstrapSchema(t.Context(), server.Config{Replica: s.Replica}, strings.Replace(stale, "closed", "shut", 1)); err != nil {
		t.Fatal(err)
	}
	s.expect("root", "/ReadSchema", "", "property no_banned")
	s.expect("root", "/ReadSchema", "", "property shut")
}

func TestPartAssumesNothingForOthers(t *testing.T) {
	s := startPropertyServer(t)
	assumed := strings.Replace(provedPart, "viewer - banned", "(viewer + own) - banned\nrelation own: user\n// assume fine = implies(own, viewer)", 1)
	s.Tells("/WriteSchema", fmt.Sprintf("schema: %q", assumed), "cannot support the properties of others")
	s.Must("root", "/WriteSchema", fmt.Sprintf("schema: %q", generalProperty+assumed+provedRest))
	s.Must("one", "/WriteSchema", fmt.Sprintf("schema: %q", assumed+"definition one/folder {}"))
}

func TestReviewNamesWeakenedProperties(t *testing.T) {
	s := startPropertyServer(t)
	for want, text := range map[string]string{
		"the property closed is removed":            strings.Replace(provedSchema, "private(*)", "private(*) except view", 1),
		"the property one/doc#no_banned is removed": strings.Replace(provedSchema, "// property no_banned", "// // property no_banned", 1),
	} {
		responses, err := s.Ask("root", "/ReviewSchema", fmt.Sprintf("schema_text: %q", text))
		if got := fmt.Sprint(responses, err); !strings.Contains(got, want) || !strings.Contains(got, "CLASS_CHANGES_MEANING") || strings.Contains(got, "CLASS_SAFE") {
			t.Errorf("got %s\nwant %q", got, want)
		}
	}
}

func TestStoredSkippedTypeBlocksNoChange(t *testing.T) {
	s := startPropertyServer(t)
	stored := "// property bans = exclusive(*, banned)\n" + provedSchema
	s.expect("root", "/WriteSchema", fmt.Sprintf("schema: %q", stored), "except marker/doc")
	if _, err := s.Replica.Propose(s.Ctx, replica.Proposal{Tx: store.Transaction{Schema: &stored}}); err != nil {
		t.Fatal(err)
	}
	if responses, err := s.Ask("root", "/DiagnoseSchema", fmt.Sprintf("schema_text: %q", stored)); err != nil || strings.Contains(fmt.Sprint(responses), "SEVERITY_ERROR") {
		t.Errorf("the editor would refuse it: %v, %v", responses, err)
	}
	s.Must("root", "/WriteSchema", fmt.Sprintf("schema: %q", stored+"definition more {}"))
	s.Must("one", "/WriteSchema", fmt.Sprintf("schema: %q", provedPart+"definition one/folder {}"))
	escaping := provedPart + "definition one/page {\nrelation reader: user\npermission read = reader\n}"
	s.Tells("/WriteSchema", fmt.Sprintf("schema: %q", escaping), "except one/page")
}

func TestModelEditorNeedsProofs(t *testing.T) {
	const model = "model\n  schema 1.1\ntype user\ntype doc\n  # property closed = private(*)\n  relations\n    define viewer: [user:*]\n"
	responses, err := startPropertyServer(t).Ask("root", "/DiagnoseModel", fmt.Sprintf("model_text: %q", model))
	if got := fmt.Sprint(responses, err); !strings.Contains(got, "closed is refuted") || strings.Contains(got, "model_json") {
		t.Errorf("got %s", got)
	}
}

func TestRestoreIntoDirectoryNeedsNoProof(t *testing.T) {
	h := servertest.Start(t, nil)
	restoring := metadata.AppendToOutgoingContext(t.Context(), headers.Backup, "true")
	if _, err := h.Schemas.WriteSchema(restoring, &v1.WriteSchemaRequest{Schema: unbanned(provedSchema)}); err != nil {
		t.Fatal(err)
	}
	if _, err := h.Schemas.WriteSchema(restoring, &v1.WriteSchemaRequest{Schema: unbanned(provedSchema) + "definition more {}"}); err == nil {
		t.Error("the header of a restore exempts a write to a store that has a schema")
	}
}

// An earlier release stored any comment.
func TestStoredSchemaNeedsNoProof(t *testing.T) {
	s := startPropertyServer(t)
	stored := unbanned(provedSchema)
	if _, err := s.Replica.Propose(s.Ctx, replica.Proposal{Tx: store.Transaction{Schema: &stored}}); err != nil {
		t.Fatal(err)
	}
	s.Change("root", "one/doc:a#viewer@user:ana")
	s.Must("root", "/WriteSchema", fmt.Sprintf("schema: %q", stored))
	s.expect("root", "/WriteSchema", fmt.Sprintf("schema: %q", stored+"definition more {}"), "is refuted")

	// A restore writes these two.
	s.Must("root", "/WriteSchema", fmt.Sprintf("schema: %q", stored+importstate.RestoreMarker))
	ending := metadata.AppendToOutgoingContext(servertest.As(s.Ctx, "root"), headers.Suspend, "end")
	if _, _, err := s.Invoke(ending, s.Method("/WriteSchema"), &v1.WriteSchemaRequest{Schema: stored}); err != nil {
		t.Fatal(err)
	}
}

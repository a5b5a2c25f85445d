package relationshipcmd

import (
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"

	"github.com/pemba-authz/pemba/internal/cli"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func TestTupleReplacementNotesUsersets(t *testing.T) {
	n := startLossyServer(t).node
	id := storeWithViewer(t, n)
	client := fga.NewOpenFGAServiceClient(n.Conn)
	m := transformer.MustTransformDSLToProto("model\n schema 1.1\ntype user\ntype doc\n relations\n  define viewer: [user, doc, doc#viewer]")
	_, err := client.WriteAuthorizationModel(t.Context(), &fga.WriteAuthorizationModelRequest{StoreId: id, SchemaVersion: "1.1", TypeDefinitions: m.TypeDefinitions})
	if err != nil {
		t.Fatal(err)
	}
	writes := &fga.WriteRequestWrites{TupleKeys: []*fga.TupleKey{{User: "doc:a#viewer", Relation: "viewer", Object: "doc:b"}}}
	if _, err := client.Write(t.Context(), &fga.WriteRequest{StoreId: id, Writes: writes}); err != nil {
		t.Fatal(err)
	}
	var notes strings.Builder
	run := quietRun(cli.NewClient(n.Conn), changeFlags{yes: true})
	run.app.Stderr = &notes
	r := &pembav1.ReplaceTuplesRequest{Filters: []*pembav1.TupleFilter{{Object: new("doc:a")}, {User: new("doc:a")}}, AllowEmpty: true}
	err = run.run(t.Context(), newTupleReplacement(run, id, r))
	if err != nil || strings.Count(notes.String(), "the tuples of doc:a#viewer remain") != 1 {
		t.Errorf("got %v, and the notes:\n%s", err, notes.String())
	}
}

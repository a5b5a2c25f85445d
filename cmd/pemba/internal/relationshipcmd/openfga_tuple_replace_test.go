package relationshipcmd

import (
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"
)

func TestTupleReplacementNotesUsersets(t *testing.T) {
	s := startLossyServer(t)
	n := s.node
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
	notes := s.must("import FILE --replace doc:a --replace @doc:a --allow-empty --yes --store "+id, "")
	if strings.Count(notes, "the tuples of doc:a#viewer remain") != 1 {
		t.Errorf("got the notes:\n%s", notes)
	}
}

package e2e

import (
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// TestSuspendedRevisionNeverAnswers reads a partial copy after its import has completed.
func TestSuspendedRevisionNeverAnswers(t *testing.T) {
	n, ctx := start(t, server.Config{}), t.Context()
	id := n.newStore(t, pages)
	step := func(suspended, tuple string) (token string) {
		_, err := n.ImportChanges(ctx, &pembav1.ImportChangesRequest{
			StoreId: id, State: &pembav1.ImportState{Suspended: suspended}, Changes: []*pembav1.TupleChange{change(t, tuple)},
		})
		must(t, err)
		return n.replica.Token(n.replica.Head())
	}
	before := step("", "page:2#reader@user:jo")
	partial := step("copying", "page:1#reader@user:jo")
	after := step("", "-page:1#reader@user:jo")

	for _, c := range []struct{ path, body, answer string }{{"/check", checkBody, "false"}, {"/list-objects", listBody, "page:2"}} {
		path := "/stores/" + id + c.path
		n.wantHTTP(t, 200, c.answer, path, c.body, "Pemba-At", before)
		n.wantHTTP(t, 500, "was suspended at revision", path, c.body, "Pemba-At", partial)
		n.wantHTTP(t, 200, c.answer, path, c.body, "Pemba-At", after)
	}
	_, err := n.ExplainCheck(ctx, &pembav1.ExplainCheckRequest{StoreId: id, User: "user:jo", Relation: "reader", Object: "page:1", At: partial})
	wantCode(t, err, codes.Unavailable)
}

package e2e

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// TestWorldsApart gives two stores and SpiceDB's API the same names.
func TestWorldsApart(t *testing.T) {
	n := start(t, server.Config{})
	const definitions = `definition user {}\ndefinition page {\nrelation reader: user\n}`
	n.wantHTTP(t, 200, "", "/v1/schema/write", `{"schema":"caveat when(x bool) { x }\n`+definitions+`"}`)
	watch, err := v1.NewWatchServiceClient(n.conn).Watch(t.Context(), &v1.WatchRequest{OptionalStartCursor: &v1.ZedToken{Token: n.replica.Token(n.replica.Head())}})
	must(t, err)
	const filter = `"relationshipFilter":{"optionalResourceId":"1"}`
	n.wantHTTP(t, 200, "", "/v1/experimental/registerrelationshipcounter", `{"name":"ones",`+filter+`}`)
	one, other := n.newStore(t, pages, "page:1#reader@user:jo", "page:2#reader@user:jo?when"), n.newStore(t, pages, "page:1#reader@user:bo")
	n.wantHTTP(t, 200, "", "/v1/relationships/write", `{"updates":[{"operation":"OPERATION_CREATE","relationship":
		{"resource":{"objectType":"page","objectId":"1"},"relation":"reader","subject":{"object":{"objectType":"user","objectId":"al"}}}}]}`)

	if first, err := watch.Recv(); len(first.GetUpdates()) != 1 || first.GetUpdates()[0].GetRelationship().GetSubject().GetObject().GetObjectId() != "al" {
		t.Errorf("the watch: %v, %v", first, err)
	}
	for path, body := range map[string]string{"/v1/relationships/exportbulk": "{}", "/v1/relationships/read": "{" + filter + "}", "/stores/" + other + "/read": "{}"} {
		if _, text := n.request(t, "POST", path, body); strings.Count(text, `"relation"`) != 1 {
			t.Errorf("%s: %s", path, text)
		}
	}
	n.wantHTTP(t, 200, `"1"`, "/v1/experimental/countrelationships", `{"name":"ones"}`)
	if st := n.replica.StoreStats(); st.Relationships != 1 || len(st.Counts) != 1 || st.Tuples != 3 {
		t.Errorf("%d relationships, %d tuples: %v", st.Relationships, st.Tuples, st.Counts)
	}
	n.wantHTTP(t, 200, "", "/v1/schema/write", `{"schema":"caveat when(y int) { y > 0 }\n`+definitions+`"}`)
	n.wantHTTP(t, 200, `"1"`, "/v1/relationships/delete", "{"+filter+"}")
	_, err = pembav1.NewDocumentServiceClient(n.conn).DeleteDocument(t.Context(), &pembav1.DeleteDocumentRequest{Key: "fga/stores/" + one})
	wantCode(t, err, codes.PermissionDenied)
	n.wantHTTP(t, 200, "true", "/stores/"+one+"/check", checkBody)
	n.wantHTTP(t, 200, "false", "/stores/"+other+"/check", checkBody)

	token := ""
	for _, want := range []string{one, other} {
		page, err := n.ListStores(t.Context(), &fga.ListStoresRequest{PageSize: wrapperspb.Int32(1), ContinuationToken: token})
		if token = page.GetContinuationToken(); len(page.GetStores()) != 1 || page.GetStores()[0].GetId() != want || (token == "") != (want == other) {
			t.Errorf("the page with %s: %v, %v", want, page, err)
		}
	}
}

// TestDeletedStoreLeavesNothing waits until the state is that of before the store.
func TestDeletedStoreLeavesNothing(t *testing.T) {
	n := start(t, server.Config{})
	n.newStore(t, pages, manyPages(3)...)
	before := n.replica.StoreStats().Hash
	id := n.newStore(t, pages, manyPages(2100)...)
	n.wantHTTP(t, 200, "true", "/stores/"+id+"/check", checkBody)
	_, err := n.DeleteStore(t.Context(), &fga.DeleteStoreRequest{StoreId: id})
	must(t, err)
	testenv.Eventually(t, "the data of the store is removed", func() bool { return n.replica.StoreStats().Hash == before })
	_, err = n.ImportStore(t.Context(), &pembav1.ImportStoreRequest{StoreId: id, Name: "again"})
	must(t, err)
	n.wantHTTP(t, 400, "latest_authorization_model_not_found", "/stores/"+id+"/check", checkBody)
}

// TestRestartAndRestore compares the state hashes, which cover every tuple, time and change.
func TestRestartAndRestore(t *testing.T) {
	dir, id, hash := t.TempDir(), "", ""
	t.Run("before", func(t *testing.T) {
		n := startIn(t, dir, server.Config{})
		id = n.newStore(t, pages, append(manyPages(250), `page:<ü>#reader@user:"jo"?cc{"x":[1e30,0.1,null,"\u2028<"]}`, "-page:7#reader@user:jo")...)
		n.newStore(t, "", "a:b#c@d:*")
		for _, key := range []string{"fga/stores/mine", "fga/spaces/mine", "fga/data/mine", "fga/tuples/mine"} { // these are not reserved
			n.wantHTTP(t, 200, "", "/pemba/v1/documents/write", `{"key":"`+key+`","documentClass":"DOCUMENT_CLASS_OPEN","value":1}`)
		}
		hash = n.replica.StoreStats().Hash.String()
	})
	from, to := startIn(t, dir, server.Config{}), start(t, server.Config{})
	restore(t, from, to)
	for _, n := range []*node{from, to} {
		if got := n.replica.StoreStats().Hash.String(); got != hash {
			t.Errorf("state hash %s, want %s", got, hash)
		}
		s := &script{node: n, t: t, store: id}
		if got := s.run("write -page:1#reader@user:jo") + s.run("changes"); !strings.HasSuffix(got, "-page:7#reader@user:jo -page:1#reader@user:jo") {
			t.Errorf("the changes do not go on: %s", got)
		}
	}
	(&script{node: from, t: t, store: id}).run("write -page:2#reader@user:jo")
	(&script{node: to, t: t, store: id}).run("write -page:3#reader@user:jo")
	tokens := changeTokens(t, from, id)
	for token, shared := range map[string]bool{tokens[0]: true, tokens[len(tokens)-1]: false} {
		if _, err := to.ReadChanges(t.Context(), &fga.ReadChangesRequest{StoreId: id, ContinuationToken: token}); (err == nil) != shared {
			t.Errorf("a token of the original (from before the backup: %v): %v", shared, err)
		}
	}
}

// changeTokens returns the token after each page of changes.
func changeTokens(t *testing.T, n *node, id string) (all []string) {
	t.Helper()
	for token := ""; ; all = append(all, token) {
		page, err := n.ReadChanges(t.Context(), &fga.ReadChangesRequest{StoreId: id, ContinuationToken: token})
		must(t, err)
		if token = page.GetContinuationToken(); len(page.GetChanges()) == 0 {
			return all
		}
	}
}

// restore copies the stores of one node to another, as a backup does.
func restore(t *testing.T, from, to *node) {
	t.Helper()
	export, err := pembav1.NewBackupServiceClient(from.conn).ExportDocuments(t.Context(), &pembav1.ExportDocumentsRequest{})
	must(t, err)
	for page, err := export.Recv(); !errors.Is(err, io.EOF); page, err = export.Recv() {
		must(t, err)
		for batch := range slices.Chunk(page.GetDocuments(), 1000) { // a page can exceed the limit of a request
			_, err = pembav1.NewBackupServiceClient(to.conn).RestoreDocuments(t.Context(), &pembav1.RestoreDocumentsRequest{Documents: batch})
			must(t, err)
		}
	}
}

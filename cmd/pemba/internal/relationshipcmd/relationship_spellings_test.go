package relationshipcmd

import (
	"context"
	"io"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/testenv/clitest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// literalConn makes a server ignore headers.EncodedIDs, as behind a proxy that drops it.
type literalConn struct{ grpc.ClientConnInterface }

func withoutEncodedIDs(ctx context.Context) context.Context {
	header, _ := metadata.FromOutgoingContext(ctx)
	header.Delete(headers.EncodedIDs)
	return metadata.NewOutgoingContext(ctx, header)
}

func (c literalConn) Invoke(ctx context.Context, method string, in, out any, options ...grpc.CallOption) error {
	return c.ClientConnInterface.Invoke(withoutEncodedIDs(ctx), method, in, out, options...)
}

func (c literalConn) NewStream(ctx context.Context, d *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	return c.ClientConnInterface.NewStream(withoutEncodedIDs(ctx), d, method, options...)
}

func TestPrefixWithoutHeader(t *testing.T) {
	a := &cli.App{Stdout: io.Discard, Stderr: io.Discard, Format: "auto"}
	n, _ := clitest.StartNode(t, a, clitest.SmallSchema)
	t.Cleanup(func() {
		if err := n.Stop(); err != nil {
			t.Error(err)
		}
	})
	written := touch(t, n, "document:acme/notes#viewer@user:ana")
	touch(t, n, "document:=_acme/plan=2epdf#viewer@user:ana")
	touch(t, n, "document:beta/notes#viewer@user:ana")
	cl := cli.NewClient(literalConn{n.Conn})
	tenant := func(name string) filter {
		f, err := parseFilter("document:" + name + "/%")
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	count := func(f filter) (found int) {
		for _, err := range matching(t.Context(), cl, f, "") {
			if err != nil {
				t.Fatal(err)
			}
			found++
		}
		return found
	}
	acme := tenant("acme")
	undo := &undoRun{changeRun: quietRun(cl, changeFlags{yes: true})}
	undo.selection.Filter = acme.RelationshipFilter
	_, changesErr := (&changeList{client: cl}).page(t.Context(), &pembav1.ListChangesRequest{Filter: acme.RelationshipFilter})
	for name, err := range map[string]error{
		"bulk-delete": bulkDelete(t, quietRun(cl, changeFlags{yes: true}), acme),
		"changes":     changesErr,
		"undo":        undo.start(t.Context(), cl, []string{written}),
	} {
		if err == nil || !strings.Contains(err.Error(), "proxies") {
			t.Errorf("%s: got %v, want a refusal", name, err)
		}
	}
	if found := count(acme); found != 2 {
		t.Errorf("read %d relationships of acme, want 2", found)
	}
	beta := tenant("beta")
	if err := bulkDelete(t, quietRun(cl, changeFlags{yes: true}), beta); err != nil || count(beta) != 0 {
		t.Errorf("a tenant without encoded ids is not deleted: %v", err)
	}
}

func TestWatchSpellings(t *testing.T) {
	for store, want := range map[storeFlag]string{"": "acme/ =_acme/", "shop": "acme/"} {
		request, err := (&watchFlags{filters: []string{"document:acme/%"}, store: store}).request()
		var prefixes []string
		for _, f := range request.GetOptionalRelationshipFilters() {
			prefixes = append(prefixes, f.OptionalResourceIdPrefix)
		}
		if got := strings.Join(prefixes, " "); err != nil || got != want {
			t.Errorf("store %q: got %q, %v, want %q", store, got, err, want)
		}
	}
}

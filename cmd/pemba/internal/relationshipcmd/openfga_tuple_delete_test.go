package relationshipcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/testenv/clitest"
)

// failingConn ends a stream with an error after a number of responses.
type failingConn struct {
	grpc.ClientConnInterface
	grpc.ClientStream
	responses int
	failure   error
}

func (c *failingConn) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption) (_ grpc.ClientStream, err error) {
	if c.responses == 0 {
		return nil, c.failure
	}
	c.ClientStream, err = c.ClientConnInterface.NewStream(ctx, desc, method, options...)
	return c, err
}

func (c *failingConn) RecvMsg(m any) error {
	if c.responses == 0 {
		return c.failure
	}
	c.responses--
	return c.ClientStream.RecvMsg(m)
}

func storeWithViewer(t *testing.T, n *cli.Node) (id string) {
	t.Helper()
	client := fga.NewOpenFGAServiceClient(n.Conn)
	created, err := client.CreateStore(t.Context(), &fga.CreateStoreRequest{Name: "docs"})
	if err != nil {
		t.Fatal(err)
	}
	doc := &fga.TypeDefinition{
		Type: "doc", Relations: map[string]*fga.Userset{"viewer": {Userset: &fga.Userset_This{}}},
		Metadata: &fga.Metadata{Relations: map[string]*fga.RelationMetadata{"viewer": {DirectlyRelatedUserTypes: []*fga.RelationReference{{Type: "user"}}}}},
	}
	model := &fga.WriteAuthorizationModelRequest{StoreId: created.Id, SchemaVersion: "1.1", TypeDefinitions: []*fga.TypeDefinition{{Type: "user"}, doc}}
	if _, err := client.WriteAuthorizationModel(t.Context(), model); err != nil {
		t.Fatal(err)
	}
	writes := &fga.WriteRequestWrites{TupleKeys: []*fga.TupleKey{{User: "user:ana", Relation: "viewer", Object: "doc:a"}}}
	if _, err := client.Write(t.Context(), &fga.WriteRequest{StoreId: created.Id, Writes: writes}); err != nil {
		t.Fatal(err)
	}
	return created.Id
}

func TestTupleDeleteWhoseStreamFails(t *testing.T) {
	var output strings.Builder
	a := &cli.App{Stdout: io.Discard, Stderr: io.Discard, Format: "auto"}
	a.SetRoot(&cobra.Command{})
	n, _ := clitest.StartNode(t, a, clitest.SmallSchema)
	t.Cleanup(func() {
		if err := n.Stop(); err != nil {
			t.Error(err)
		}
	})
	a.Stdout = &output
	a.Stderr = &output
	for _, c := range []struct {
		responses        int
		failure, wantErr error
		want             string
	}{
		{0, context.Canceled, context.Canceled, "pemba relationship undo --change-id"},
		{2, context.Canceled, context.Canceled, "to revert the unfinished delete: pemba relationship undo HEAD --whole"},
	} {
		output.Reset()
		flags := &changeFlags{yes: true, storeID: storeWithViewer(t, n)}
		cl := cli.NewClient(&failingConn{ClientConnInterface: n.Conn, responses: c.responses, failure: c.failure})
		run := &changeRun{app: a, client: cl, flags: flags, name: "delete", plansFirst: true}
		err := run.run(t.Context(), &filterDelete{changeRun: run, filter: filter{&v1.RelationshipFilter{ResourceType: "doc"}, "doc"}})
		want := strings.Replace(c.want, "HEAD", fmt.Sprint(n.Replica.Head()), 1)
		if !errors.Is(err, c.wantErr) || !strings.Contains(output.String(), want) {
			t.Errorf("got %v, want %v and %q in:\n%s", err, c.wantErr, want, output.String())
		}
	}
}

package client_test

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/client"
)

const lateSchema = `definition user {}
definition org {}
definition doc {
	relation org: org
	relation viewer: user
	permission view = viewer
}`

// delaying holds back the first request, which times out.
type delaying struct {
	grpc.ClientConnInterface
	deliver func() error
}

func (d *delaying) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	if d.deliver != nil {
		return d.ClientConnInterface.Invoke(ctx, method, request, reply, options...)
	}
	d.deliver = func() error { return d.ClientConnInterface.Invoke(context.WithoutCancel(ctx), method, request, reply) }
	return status.Error(codes.DeadlineExceeded, "delayed")
}

// refusingUntilStream fails every request with an unknown outcome, until a stream is opened.
type refusingUntilStream struct {
	grpc.ClientConnInterface
	streams int
}

func (c *refusingUntilStream) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	if c.streams == 0 {
		return status.Error(codes.Internal, "lost")
	}
	return c.ClientConnInterface.Invoke(ctx, method, request, reply, options...)
}

func (c *refusingUntilStream) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	c.streams++
	return c.ClientConnInterface.NewStream(ctx, desc, method, options...)
}

func TestCascadeReportsAGrantThatFollowedIt(t *testing.T) {
	ctx := t.Context()
	db := open(t, "")
	_, err := db.Client().WriteSchema(ctx, lateSchema)
	must(t, err)
	must(t, db.Write(ctx, "doc:plan#org@org:acme"))
	c := client.New(&refusingUntilStream{ClientConnInterface: db.Conn()})
	_, _ = c.Touch(ctx, client.Relationship{Resource: client.Object{Type: "doc", ID: "plan"}, Relation: "viewer", Subject: client.Subject{Type: "user", ID: "bo"}})
	result, err := c.DeleteCascade(ctx, client.Object{Type: "org", ID: "acme"}, "doc#org")
	if result.Deleted != 1 || status.Code(err) != codes.Aborted || !strings.Contains(err.Error(), "doc:plan") {
		t.Errorf("deleted %d: %v", result.Deleted, err)
	}
}

func TestLateGrantDoesNotRevertADelete(t *testing.T) {
	ctx := t.Context()
	plan := client.Object{Type: "doc", ID: "plan"}
	acme := client.Object{Type: "org", ID: "acme"}
	bo := client.Object{Type: "user", ID: "bo"}
	viewer := func(id string) client.Relationship {
		return client.Relationship{Resource: plan, Relation: "viewer", Subject: client.Subject{Type: "user", ID: id}}
	}
	views := func(id string) client.Query {
		return client.Query{Resource: plan, Permission: "view", Subject: viewer(id).Subject}
	}
	viewers := []client.Filter{{ResourceType: "doc", Relation: "viewer"}}
	errorOf := func(_ any, err error) error { return err }
	for name, test := range map[string]struct {
		remove           func(*client.Client) error
		boViews, cyViews bool
	}{
		"name":    {remove: func(c *client.Client) error { return errorOf(c.Delete(ctx, viewer("bo"))) }},
		"own key": {remove: func(c *client.Client) error { return errorOf(c.WithIdempotencyKey("job").Delete(ctx, viewer("bo"))) }},
		"another": {boViews: true, remove: func(c *client.Client) error { return errorOf(c.Delete(ctx, viewer("cy"))) }},
		"filter": {cyViews: true, remove: func(c *client.Client) error {
			return errorOf(c.Commit(ctx, client.Transaction{Forbid: []client.Query{views("cy")}, DeleteMatching: viewers, Create: []client.Relationship{viewer("cy")}}))
		}},
		"object": {remove: func(c *client.Client) error {
			_, _, err := c.DeleteObject(ctx, bo)
			return err
		}},
		"member":  {remove: func(c *client.Client) error { return errorOf(c.DeleteWithin(ctx, bo, acme, "doc#org")) }},
		"cascade": {remove: func(c *client.Client) error { return errorOf(c.DeleteCascade(ctx, acme, "doc#org")) }},
		"replacement": {cyViews: true, remove: func(c *client.Client) error {
			input := func(yield func(client.Relationship, error) bool) { yield(viewer("cy"), nil) }
			return errorOf(c.Replace(ctx, client.Replacement{Filters: viewers, Relationships: input}))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			db := open(t, "")
			direct := db.Client()
			must(t, errorOf(direct.WriteSchema(ctx, lateSchema)))
			must(t, errorOf(direct.Touch(ctx, client.Relationship{Resource: plan, Relation: "org", Subject: client.Subject{Type: "org", ID: "acme"}})))
			network := &delaying{ClientConnInterface: db.Conn()}
			c := client.New(network)
			if _, err := c.Touch(ctx, viewer("bo")); err == nil {
				t.Fatal("the grant did not time out")
			}
			must(t, test.remove(c))
			must(t, network.deliver())
			for id, want := range map[string]bool{"bo": test.boViews, "cy": test.cyViews} {
				if got, err := direct.Allowed(ctx, views(id)); got != want || err != nil {
					t.Errorf("%s views: %t, %v", id, got, err)
				}
			}
		})
	}
}

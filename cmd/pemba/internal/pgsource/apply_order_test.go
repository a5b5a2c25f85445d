package pgsource

import (
	"cmp"
	"context"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/sourcestate"
	"github.com/pemba-authz/pemba/pembatest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// singleUpdateClient refuses a transaction of several updates as too large, which exposes
// every intermediate state of a round to written.
func singleUpdateClient(t *testing.T, address string, written func(*v1.RelationshipUpdate)) *cli.Client {
	t.Helper()
	limit := func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, call grpc.UnaryInvoker, options ...grpc.CallOption) error {
		var tx pembav1.WriteTransactionRequest
		if r, ok := request.(*pembav1.WriteTransactionRequest); ok {
			encoded, err := proto.Marshal(r) // its updates are unknown fields
			if err := cmp.Or(err, proto.Unmarshal(encoded, &tx)); err != nil {
				return err
			}
		}
		if len(tx.Updates) > 1 {
			return cli.CallError(address, status.Error(codes.ResourceExhausted, "too large"))
		}
		err := call(ctx, method, request, reply, conn, options...)
		if err == nil && len(tx.Updates) == 1 {
			written(tx.Updates[0])
		}
		return cli.CallError(address, err)
	}
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithUnaryInterceptor(limit))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return cli.NewClient(conn)
}

// TestSplitRoundRevokesFirst changes two relationships of each user, who is denied both
// before and after the round.
func TestSplitRoundRevokesFirst(t *testing.T) {
	users := map[string]struct{ before, after string }{
		"joins":         {"", "viewer@ banned@"},
		"leaves":        {"viewer@ banned@", ""},
		"grant-enabled": {`viewer@[flag:{"on":false}]`, `viewer@[flag:{"on":true}] banned@`},
		"ban-enabled":   {`banned@[flag:{"on":false}]`, `viewer@ banned@[flag:{"on":true}]`},
	}
	rd := &round{all: true}
	var stored []string
	for user, c := range users {
		for text := range strings.FieldsSeq(strings.ReplaceAll(c.before, "@", "@user:"+user)) {
			stored = append(stored, "document:a#"+text)
		}
		for text := range strings.FieldsSeq(strings.ReplaceAll(c.after, "@", "@user:"+user)) {
			rd.rows.add("document:a#" + text)
		}
	}
	server, ctx := pembatest.New(t), t.Context()
	server.Load(`caveat flag(on bool) { on }
		definition user {}
		definition document {
			relation viewer: user | user with flag
			relation banned: user | user with flag
			permission view = viewer - banned
		}`, stored...)

	f, remaining := &Follower{Source: &Source{Name: "app", id: "test"}}, 2*len(users)
	f.Client = singleUpdateClient(t, server.Address, func(u *v1.RelationshipUpdate) {
		remaining--
		check, err := server.Client().CheckPermission(ctx, &v1.CheckPermissionRequest{
			Consistency: cli.ConsistencyAt(""), Resource: u.Relationship.Resource, Permission: "view", Subject: u.Relationship.Subject,
		})
		if got := check.GetPermissionship(); got != v1.CheckPermissionResponse_PERMISSIONSHIP_NO_PERMISSION {
			t.Errorf("after %v: %v, %v", u, got, err)
		}
		if sources, err := List(ctx, f.Client); err != nil || (sources["app"].Done == 1) != (remaining == 0) {
			t.Errorf("with %d updates remaining, round %d is done: %v", remaining, sources["app"].Done, err)
		}
	})
	for _, relation := range []string{"banned", "viewer"} {
		f.rules = append(f.rules, &rule{Gives: sourcestate.Gives{Type: "document", Relation: relation, SubjectType: "user"}})
	}
	if err := cmp.Or(f.readSchema(ctx), f.claim(ctx)); err != nil {
		t.Fatal(err)
	}
	rd.next = f.doc
	rd.next.Begun, rd.next.Done = 1, 1
	if err := f.apply(ctx, rd); err != nil || remaining != 0 {
		t.Fatalf("%d updates remain: %v", remaining, err)
	}
}

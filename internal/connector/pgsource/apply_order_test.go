package pgsource

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/pembatest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// singleUpdateClient refuses a transaction of several updates as too large, and sets the batch
// size to 1, which exposes every intermediate revision of a round to written.
func singleUpdateClient(t *testing.T, address string, written func(revision uint64)) *cli.Client {
	t.Helper()
	limit := func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, call grpc.UnaryInvoker, options ...grpc.CallOption) error {
		if r, ok := request.(*pembav1.WriteTransactionRequest); ok && len(r.Updates) > 1 {
			return cli.CallError(address, status.Error(codes.ResourceExhausted, "too large"))
		}
		return cli.CallError(address, call(ctx, method, request, reply, conn, options...))
	}
	observe := func(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
		s, err := open(ctx, desc, conn, method, options...)
		return singleUpdates{s, written}, err
	}
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithUnaryInterceptor(limit), grpc.WithStreamInterceptor(observe))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return cli.NewClient(conn)
}

type singleUpdates struct {
	grpc.ClientStream
	written func(revision uint64)
}

func (s singleUpdates) SendMsg(m any) error {
	if r, ok := m.(*pembav1.WriteBulkRequest); ok && r.Options != nil {
		r.Options.BatchSize = 1
	}
	return s.ClientStream.SendMsg(m)
}

func (s singleUpdates) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	if r, ok := m.(*pembav1.WriteBulkResponse); ok && r.Revision > 0 {
		s.written(r.Revision)
	}
	return err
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

	f, revisions := &Follower{Source: &Source{Name: "app", id: "test", Reporter: silent{}}}, 0
	f.Client = singleUpdateClient(t, server.Address, func(revision uint64) {
		revisions++
		at, err := f.Client.Token(ctx, "revision", fmt.Sprint(revision))
		for user := range users {
			check, checkErr := server.Client().CheckPermission(ctx, &v1.CheckPermissionRequest{
				Consistency: cli.ConsistencyAt(at), Resource: &v1.ObjectReference{ObjectType: "document", ObjectId: "a"}, Permission: "view",
				Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: user}},
			})
			if got := check.GetPermissionship(); err != nil || got != v1.CheckPermissionResponse_PERMISSIONSHIP_NO_PERMISSION {
				t.Errorf("%s at revision %d: %v, %v", user, revision, got, cmp.Or(err, checkErr))
			}
		}
		if sources, err := List(ctx, f.Client); err != nil || sources["app"].Done != 0 {
			t.Errorf("the round is done at revision %d: %v", revision, err)
		}
	})
	for _, relation := range []string{"banned", "viewer"} {
		f.Rules = append(f.Rules, &rule{Gives: sourcestate.Kind{Type: "document", Relation: relation, SubjectType: "user"}})
	}
	if err := cmp.Or(f.readSchema(ctx), f.claim(ctx)); err != nil {
		t.Fatal(err)
	}
	rd.next, rd.rules = f.doc, f.Rules
	rd.next.Begun, rd.next.Done = 1, 1
	if err := f.apply(ctx, rd); err != nil || f.doc.Done != 1 || revisions <= len(users) {
		t.Fatalf("round %d is done after %d revisions: %v", f.doc.Done, revisions, err)
	}
}

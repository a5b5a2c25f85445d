package server_test

import (
	"context"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// heartbeatsBefore counts the empty messages before the first response.
func heartbeatsBefore[T any](t *testing.T, stream grpc.ServerStreamingClient[T]) int {
	t.Helper()
	for n := 0; ; n++ {
		m, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		if proto.Size(any(m).(proto.Message)) > 0 {
			return n
		}
	}
}

// A revision that does not exist yet keeps the handlers busy before their headers.
func TestHeartbeats(t *testing.T) {
	t.Parallel()
	h := servertest.StartCluster(t, 1, func(c *server.Config) { c.Limits.Heartbeat = time.Hour },
		func(c *replica.Config) { c.MaxTokenWait = time.Hour })[0]
	h.WriteSchema("definition user {}\ndefinition doc { relation viewer: user }")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	asking := metadata.AppendToOutgoingContext(ctx, headers.Heartbeats, "true")
	next := apiconv.FromToken(h.Replica.Token(h.Replica.Head() + 1))
	request := &pembav1.WatchRowsRequest{
		After: next, Follow: []*pembav1.FollowedPermission{{ResourceType: "doc", Permission: "viewer", SubjectType: "user"}},
	}
	plain, err := pembav1.NewPermissionSetsServiceClient(h.Conn).WatchRows(ctx, request)
	must(err)
	watch, err := v1.NewWatchServiceClient(h.Conn).Watch(asking, &v1.WatchRequest{OptionalStartCursor: next})
	must(err)
	rows, err := pembav1.NewPermissionSetsServiceClient(h.Conn).WatchRows(asking, request)
	must(err)
	for range 2 {
		_, err = rows.Recv()
		must(err)
	}
	h.Write("doc:a#viewer@user:ana")
	_, err = watch.Recv()
	must(err)
	if header, _ := watch.Header(); len(header.Get(headers.Retention)) == 0 {
		t.Errorf("the header of the watch lacks the retention: %v", header)
	}
	h.Write("doc:b#viewer@user:ana")
	heartbeatsBefore(t, rows)
	heartbeatsBefore(t, watch)
	if n := heartbeatsBefore(t, plain); n > 0 {
		t.Errorf("a client that did not ask got %d heartbeats", n)
	}
}

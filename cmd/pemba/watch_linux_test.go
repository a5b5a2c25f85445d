package main

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// silentWatch ends two watches before their first response.
type silentWatch struct {
	v1.UnimplementedWatchServiceServer
	pembav1.UnimplementedSchemaServiceServer
	calls atomic.Int32
}

func (*silentWatch) ReadSchemaText(context.Context, *pembav1.ReadSchemaTextRequest) (*pembav1.ReadSchemaTextResponse, error) {
	return &pembav1.ReadSchemaTextResponse{ReadAt: &v1.ZedToken{Token: "start"}}, nil
}

func (s *silentWatch) Watch(r *v1.WatchRequest, _ v1.WatchService_WatchServer) error {
	if s.calls.Add(1) == 1 {
		return status.Error(codes.Unavailable, "shutting down")
	}
	return status.Error(codes.PermissionDenied, "resumed at "+r.GetOptionalStartCursor().GetToken())
}

func TestWatchResumesBeforeFirstResponse(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server, silent := grpc.NewServer(), &silentWatch{}
	v1.RegisterWatchServiceServer(server, silent)
	pembav1.RegisterSchemaServiceServer(server, silent)
	go func() { _ = server.Serve(listener) }()
	defer server.Stop()
	s := newSynced(t, "")
	s.endpoint = listener.Addr().String()
	out, err := s.pemba("watch").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "reconnecting") || !strings.Contains(string(out), "resumed at start") {
		t.Errorf("%v\n%s", err, out)
	}
}

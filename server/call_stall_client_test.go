package server_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/client"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

func TestClientResumesAStalledWatch(t *testing.T) {
	const revisions, perRevision = 8, 200
	var ended atomic.Int32
	countEnds := grpc.ChainStreamInterceptor(func(srv any, ss grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
		context.AfterFunc(ss.Context(), func() { ended.Add(1) })
		return next(srv, ss)
	})
	h := servertest.Start(t, func(c *server.Config) { c.Limits.SlowReader = 500 * time.Millisecond }, countEnds)
	start := h.WriteSchema("definition user {} definition doc { relation viewer: user }")
	for revision := range revisions {
		var texts []string
		for i := range perRevision {
			texts = append(texts, fmt.Sprintf("doc:%d#viewer@user:%s%d", revision, strings.Repeat("x", 900), i))
		}
		h.Write(texts...)
	}
	c := client.New(h.Dial(grpc.WithStaticStreamWindowSize(64 << 10)))
	received := 0
	for change, err := range c.Watch(t.Context(), client.Token(start)) {
		if err != nil || len(change.Touched) != perRevision || change.Touched[0].Resource.ID != fmt.Sprint(received) {
			t.Fatalf("change %d has %d updates: %v", received, len(change.Touched), err)
		}
		testenv.Eventually(t, "the server ends the stream", func() bool { return ended.Load() > 0 })
		received++
		if received == revisions {
			break
		}
	}
}

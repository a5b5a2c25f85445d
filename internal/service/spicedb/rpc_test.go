package spicedb_test

import (
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// TestRPC runs the conversations of testdata/rpc, each with a server of its own:
//
//	schema          writes a schema
//	write           touches relationships, one a line
//	now             sets the clock
//	call METHOD     sends a request in the text format of protobuf (see
//	                ParseRequest); of several messages, "---" stands between
//	  header=k=v    with a request header
//	  save=NAME     keeps the last token or cursor of the response: $NAME stands for it
//	  trailer=k     prints that trailer too
func TestRPC(t *testing.T) {
	datadriven.Walk(t, "testdata/rpc", func(t *testing.T, path string) {
		c := &servertest.Conversation{Harness: servertest.StartWithDefaultThresholds(t, func(c *server.Config) { c.Limits.Delete = 5 }), Saved: map[string]string{}}
		datadriven.RunTest(t, path, c.Run)
	})
}

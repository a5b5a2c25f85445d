package spicedb_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/cockroachdb/datadriven"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// TestWatch runs the conversations of testdata/watch. Beside the commands of
// TestRPC there are
//
//	mark NAME   keeps the token of the head as NAME
//	watch       prints what a watch sends, given its request, up to the
//	            checkpoint at the head; with count=N, N responses.
//	            Tokens are printed as r1, r2 in the order in which they are seen.
func TestWatch(t *testing.T) {
	datadriven.Walk(t, "testdata/watch", func(t *testing.T, path string) {
		c := &watchConversation{Conversation: servertest.Conversation{
			Harness: servertest.Start(t, func(c *server.Config) { c.Limits.Updates = 5000 }), Saved: map[string]string{},
		}}
		datadriven.RunTest(t, path, c.run)
	})
}

type watchConversation struct {
	servertest.Conversation
	tokens []string
}

func (c *watchConversation) run(t *testing.T, d *datadriven.TestData) string {
	t.Helper()
	switch d.Cmd {
	case "mark":
		c.Saved[d.CmdArgs[0].Key] = c.Head()
		return ""
	case "touch-many":
		c.Write(numbered(d.CmdArgs[0].Key, d.Input)...)
		return ""
	case "remove-expired":
		c.RemoveExpired(t, strings.Fields(d.Input))
		return ""
	case "watch":
		return c.watch(t, d)
	}
	return c.Conversation.Run(t, d)
}

// numbered returns n relationships in a form with %d in it.
func numbered(n, form string) []string {
	var count int
	if _, err := fmt.Sscan(n, &count); err != nil {
		return nil
	}
	out := make([]string, count)
	for i := range out {
		out[i] = fmt.Sprintf(strings.TrimSpace(form), i)
	}
	return out
}

func (c *watchConversation) watch(t *testing.T, d *datadriven.TestData) string {
	t.Helper()
	request := &v1.WatchRequest{}
	input := servertest.SavedName.ReplaceAllStringFunc(d.Input, func(name string) string { return c.Saved[name[1:]] })
	proto.Merge(request, servertest.ParseRequest(t, request.ProtoReflect().Descriptor(), input))
	count := 0
	for _, arg := range d.CmdArgs {
		if arg.Key == "count" {
			if _, err := fmt.Sscan(arg.Vals[0], &count); err != nil {
				d.Fatalf(t, "%v", err)
			}
		}
	}
	responses, err := c.Watched(t, request, func(all []*v1.WatchResponse) bool {
		last := all[len(all)-1]
		return len(all) == count || count == 0 && last.IsCheckpoint && last.ChangesThrough.Token == c.Head()
	})
	var b strings.Builder
	for _, r := range responses {
		b.WriteString(c.print(t, r))
	}
	if err != nil {
		b.WriteString(servertest.PrintError(t, err) + "\n")
	}
	return b.String()
}

// print prints a response with at most three of its updates.
func (c *watchConversation) print(t *testing.T, r *v1.WatchResponse) string {
	t.Helper()
	i := slices.Index(c.tokens, r.ChangesThrough.Token)
	if i < 0 {
		i, c.tokens = len(c.tokens), append(c.tokens, r.ChangesThrough.Token)
	}
	var b strings.Builder
	line := func(format string, args ...any) {
		fmt.Fprintf(&b, "r%d "+format+"\n", append([]any{i + 1}, args...)...)
	}
	for n, u := range r.Updates {
		if n == 3 {
			line("and %d more", len(r.Updates)-n)
			break
		}
		line("%s %s", strings.TrimPrefix(u.Operation.String(), "OPERATION_"), servertest.PrintResponse(t, u.Relationship))
	}
	if r.SchemaUpdated {
		line("schema")
	}
	if r.IsCheckpoint {
		line("checkpoint")
	}
	for _, m := range r.FullRevisionMetadata {
		text, err := json.Marshal(m.AsMap())
		if err != nil || !proto.Equal(m, r.OptionalTransactionMetadata) {
			t.Errorf("metadata %v and %v, %v", r.OptionalTransactionMetadata, r.FullRevisionMetadata, err)
		}
		line("metadata %s", text)
	}
	return b.String()
}

// TestWatchResume watches a history, and then continues from every token in it.
// Each watch must return exactly the remaining changes.
func TestWatchResume(t *testing.T) {
	h := servertest.Start(t, func(c *server.Config) { c.Limits.Updates = 5000 })
	from := h.Head()
	h.WriteSchema(servertest.WatchSchema)
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 60 {
		switch kind := random.IntN(8); {
		case i == 20: // a revision in two parts comes of these
			h.Write(numbered("600", "document:d%d#viewer@user:many")...)
			h.Write(numbered("600", "document:e%d#viewer@user:many")...)
			h.RemoveAll(t, "document")
		case kind == 0:
			h.WriteSchema(servertest.WatchSchema + fmt.Sprintf("\ndefinition extra_%02d {}", i))
		case kind == 1:
			h.RemoveAll(t, "document")
		default:
			h.Write(fmt.Sprintf("%s:x%d#viewer@user:u%d", []string{"document", "folder"}[i%2], random.IntN(10), random.IntN(3)))
		}
	}
	end := h.Head()
	all, err := h.Watched(t, servertest.WatchEverything(from), servertest.ToHead(end))
	if err != nil {
		t.Fatal(err)
	}
	if len(all) < 100 {
		t.Fatalf("only %d responses; the history is too short", len(all))
	}
	for i, resp := range all {
		if !resp.IsCheckpoint || i == len(all)-1 {
			continue
		}
		rest, err := h.Watched(t, servertest.WatchEverything(resp.ChangesThrough.Token), servertest.ToHead(end))
		if err != nil {
			t.Fatal(err)
		}
		sameResponses(t, rest, all[i+1:])
	}
}

func sameResponses(t testing.TB, got, want []*v1.WatchResponse) {
	t.Helper()
	if !slices.EqualFunc(got, want, func(a, b *v1.WatchResponse) bool { return proto.Equal(a, b) }) {
		t.Fatalf("got %d responses:\n%v\nwant %d:\n%v", len(got), got, len(want), want)
	}
}

// TestWatchFollows watches from the head. Everything written after the header
// arrived must be sent, and checkpoints while there are no writes.
func TestWatchFollows(t *testing.T) {
	h := servertest.Start(t, func(c *server.Config) { c.Limits.Heartbeat = time.Millisecond })
	h.WriteSchema(servertest.WatchSchema)
	h.Write("document:before#viewer@user:anne")
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	request := servertest.WatchEverything("")
	request.OptionalStartCursor = nil
	stream, err := v1.NewWatchServiceClient(h.Conn).Watch(ctx, request)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Header(); err != nil {
		t.Fatal(err)
	}
	started := h.Head()
	for range 3 {
		resp, err := stream.Recv()
		if err != nil || !resp.IsCheckpoint || resp.ChangesThrough.Token != started || len(resp.Updates) > 0 {
			t.Fatalf("while nothing is written: %v, %v", resp, err)
		}
	}
	for i := range 20 {
		name := fmt.Sprintf("document:after%d#viewer@user:anne", i)
		written := h.Write(name)
		resp := next(t, stream.Recv, func(r *v1.WatchResponse) bool { return len(r.Updates) > 0 })
		if len(resp.Updates) != 1 || resp.ChangesThrough.Token != written ||
			!proto.Equal(resp.Updates[0].Relationship, servertest.Relationship(t, name)) {
			t.Fatalf("got %v, want %s at %s", resp, name, written)
		}
		if resp, err = stream.Recv(); err != nil || !resp.IsCheckpoint || resp.ChangesThrough.Token != written {
			t.Fatalf("after the updates: %v, %v", resp, err)
		}
	}
	cancel()
	for err == nil {
		_, err = stream.Recv()
	}
	if status.Code(err) != codes.Canceled {
		t.Fatal(err)
	}
}

// next receives messages until one is wanted.
func next[T any](t testing.TB, receive func() (T, error), wanted func(T) bool) T {
	t.Helper()
	for {
		got, err := receive()
		if err != nil {
			t.Fatal(err)
		}
		if wanted(got) {
			return got
		}
	}
}

// TestWatchSlowReader does not read until its watch is ended. Then it reads what
// was sent, and continues from its last token.
func TestWatchSlowReader(t *testing.T) {
	h := servertest.Start(t, func(c *server.Config) { c.Limits.SlowReader = 500 * time.Millisecond })
	from := h.Head()
	h.WriteSchema(servertest.WatchSchema)
	for range 5 {
		h.Write(numbered("1000", "document:a-long-name-that-fills-the-window-of-a-stream-%d#viewer@user:anne")...)
		h.RemoveAll(t, "document")
	}
	end := h.Head()
	want, err := h.Watched(t, servertest.WatchEverything(from), servertest.ToHead(end))
	if err != nil {
		t.Fatal(err)
	}
	stream, err := v1.NewWatchServiceClient(h.Conn).Watch(context.Background(), servertest.WatchEverything(from))
	if err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the slow watch is ended", func() bool { return h.Logs.Has("ResourceExhausted") })
	var got []*v1.WatchResponse
	for {
		resp, err := stream.Recv()
		if err != nil {
			if status.Code(err) != codes.ResourceExhausted || errors.Is(err, io.EOF) {
				t.Fatal(err)
			}
			break
		}
		got = append(got, resp)
	}
	if len(got) == 0 || len(got) == len(want) {
		t.Fatalf("%d of %d responses were sent before the reader was cut off: this proves nothing", len(got), len(want))
	}
	for !got[len(got)-1].IsCheckpoint { // it is not possible to continue in the middle of a revision
		got = got[:len(got)-1]
	}
	rest, err := h.Watched(t, servertest.WatchEverything(got[len(got)-1].ChangesThrough.Token), servertest.ToHead(end))
	if err != nil {
		t.Fatal(err)
	}
	sameResponses(t, append(got, rest...), want)
}

// TestWatchRetention checks that a watch cannot continue from a revision that is no
// longer kept, or from a token of another cluster.
func TestWatchRetention(t *testing.T) {
	h := servertest.Start(t, nil)
	old := h.WriteSchema(servertest.WatchSchema)
	h.Write("document:a#viewer@user:anne")
	floor := h.Replica.Head()
	if _, err := h.Replica.Propose(context.Background(), replica.Proposal{Tx: store.Transaction{Floor: floor}}); err != nil {
		t.Fatal(err)
	}
	other := servertest.Start(t, nil).WriteSchema(servertest.WatchSchema)
	for _, c := range []struct {
		token string
		code  codes.Code
	}{{old, codes.OutOfRange}, {other, codes.FailedPrecondition}, {"nonsense", codes.InvalidArgument}, {"", codes.InvalidArgument}} {
		_, err := h.Watched(t, servertest.WatchEverything(c.token), func([]*v1.WatchResponse) bool { return true })
		if status.Code(err) != c.code {
			t.Errorf("from %q: %v, want %v", c.token, err, c.code)
		}
	}
	if _, err := h.Watched(t, servertest.WatchEverything(h.Replica.Token(floor)), servertest.ToHead(h.Head())); err != nil {
		t.Errorf("from the floor: %v", err)
	}
}

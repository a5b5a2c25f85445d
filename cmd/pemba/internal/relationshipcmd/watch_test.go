package relationshipcmd

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/clienttest"
	"github.com/pemba-authz/pemba/internal/testenv/clitest"
)

// lineWriter gives what is written to it line by line.
type lineWriter struct {
	rest  string
	lines chan string
}

func (w *lineWriter) Write(p []byte) (int, error) {
	w.rest += string(p)
	for {
		line, rest, ok := strings.Cut(w.rest, "\n")
		if !ok {
			return len(p), nil
		}
		w.rest = rest
		w.lines <- line
	}
}

// startWatch runs pemba watch against a server, until the test ends.
func startWatch(t *testing.T, endpoint, from string) <-chan string {
	t.Helper()
	conn, err := cli.Dial(cli.Access{Endpoint: endpoint, Insecure: true})
	if err != nil {
		t.Fatal(err)
	}
	out := &lineWriter{lines: make(chan string, 100)}
	a := &cli.App{Stdout: out, Stderr: io.Discard, Format: "auto"}
	request, err := (&watchFlags{}).request()
	if err != nil {
		t.Fatal(err)
	}
	request.OptionalStartCursor = &v1.ZedToken{Token: from}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		defer close(out.lines)
		if err := watch(ctx, a, cli.NewClient(conn), "", request); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() {
		cancel()
		running.Wait()
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	})
	return out.lines
}

// expectLine reads the next line and compares what comes after its revision.
func expectLine(t *testing.T, lines <-chan string, want string) {
	t.Helper()
	if _, got, _ := strings.Cut(<-lines, " "); got != want {
		t.Errorf("got the event %q, want %q", got, want)
	}
}

func touch(t *testing.T, n *cli.Node, text string) string {
	t.Helper()
	r, err := engine.ParseRelationship(text)
	if err != nil {
		t.Fatal(err)
	}
	updates, err := updatesOf(v1.RelationshipUpdate_OPERATION_TOUCH, []engine.Relationship{r})
	if err != nil {
		t.Fatal(err)
	}
	w, err := cli.NewClient(n.Conn).Permissions.WriteRelationships(t.Context(), &v1.WriteRelationshipsRequest{Updates: updates})
	if err != nil {
		t.Fatal(err)
	}
	return w.GetWrittenAt().GetToken()
}

// TestWatchReconnects takes the server away from a watch: what is written in the
// meantime comes later, and nothing comes twice.
func TestWatchReconnects(t *testing.T) {
	n, _ := clitest.StartNode(t, &cli.App{Stderr: io.Discard}, clitest.SmallSchema)
	t.Cleanup(func() {
		if err := n.Stop(); err != nil {
			t.Error(err)
		}
	})
	from := touch(t, n, "document:before#viewer@user:ana")
	endpoint, stop := clitest.ListenAt(t, testenv.FreeAddresses(t, 1)[0], n.Server.Register, n.Server.Options()...)
	lines := startWatch(t, endpoint, from)
	for i := range 3 {
		touch(t, n, fmt.Sprintf("document:d%d#viewer@user:ana", i))
		expectLine(t, lines, fmt.Sprintf("touch document:d%d#viewer@user:ana", i))
	}
	stop()
	touch(t, n, "document:meantime#viewer@user:ana")
	clitest.ListenAt(t, endpoint, n.Server.Register, n.Server.Options()...)
	expectLine(t, lines, "touch document:meantime#viewer@user:ana")
	touch(t, n, "document:after#viewer@user:ana")
	expectLine(t, lines, "touch document:after#viewer@user:ana")
}

// cutWatch is a server whose first answer breaks off in the middle of a revision.
type cutWatch struct {
	v1.UnimplementedWatchServiceServer
	mu     sync.Mutex
	starts []string // of the watches so far
}

func (s *cutWatch) Watch(r *v1.WatchRequest, out grpc.ServerStreamingServer[v1.WatchResponse]) error {
	s.mu.Lock()
	s.starts = append(s.starts, r.GetOptionalStartCursor().GetToken())
	first := len(s.starts) == 1
	s.mu.Unlock()
	for i, id := range []string{"a", "b", "c"} {
		if first && i == 2 {
			return status.Error(codes.Unavailable, "gone")
		}
		if err := out.Send(&v1.WatchResponse{ChangesThrough: &v1.ZedToken{Token: "r2"}, IsCheckpoint: i == 2, Updates: []*v1.RelationshipUpdate{{
			Operation:    v1.RelationshipUpdate_OPERATION_DELETE,
			Relationship: &v1.Relationship{Resource: relproto.Object(engine.Object{Type: "document", ID: id}), Relation: "viewer", Subject: relproto.Subject(engine.Subject{})},
		}}}); err != nil {
			return err
		}
	}
	<-out.Context().Done()
	return nil
}

func TestWatchWithinRevision(t *testing.T) {
	s := &cutWatch{}
	endpoint, _ := clitest.ListenAt(t, "127.0.0.1:0", func(g *grpc.Server) { v1.RegisterWatchServiceServer(g, s) })
	lines := startWatch(t, endpoint, "r1")
	for _, id := range []string{"a", "b", "c"} {
		expectLine(t, lines, "delete document:"+id+"#viewer@:")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := strings.Join(s.starts, " "); got != "r1 r1" {
		t.Errorf("it began after %s, want r1 twice: r2 was not whole", got)
	}
}

// The second stream never opens, and must not erase what the first has printed of a revision.
func TestWatchBehindProxy(t *testing.T) {
	t.Parallel()
	n, _ := clitest.StartNode(t, &cli.App{Stderr: io.Discard}, clitest.SmallSchema)
	t.Cleanup(func() {
		if err := n.Stop(); err != nil {
			t.Error(err)
		}
	})
	from := touch(t, n, "document:before#viewer@user:ana")
	touch(t, n, "document:a#viewer@user:ana")
	touch(t, n, "document:b#viewer@user:ana")
	endpoint, _ := clitest.ListenAt(t, "127.0.0.1:0", n.Server.Register, n.Server.Options()...)
	dial := func(context.Context) (net.Conn, error) { return net.Dial("tcp", endpoint) }
	faults := []clienttest.StreamFault{{Messages: 1}, {}, {Messages: 1, Reset: true}}
	lines := startWatch(t, clienttest.NewProxy(t, dial, "/Watch", faults...), from)
	expectLine(t, lines, "touch document:a#viewer@user:ana")
	expectLine(t, lines, "touch document:b#viewer@user:ana")
}

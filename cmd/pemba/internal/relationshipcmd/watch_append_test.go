package relationshipcmd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/spf13/cobra"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/clienttest"
	"github.com/pemba-authz/pemba/internal/testenv/clitest"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// recorded is a server, and the file that records its changes.
type recorded struct {
	*servertest.Harness
	endpoint, file string
	want           []string // the events so far, as events returns them
}

func startRecorded(t *testing.T) *recorded {
	return record(t, servertest.Start(t, nil))
}

func record(t *testing.T, h *servertest.Harness) *recorded {
	r := &recorded{Harness: h, file: filepath.Join(t.TempDir(), "changes.jsonl"), want: []string{"schema"}}
	r.endpoint, _ = clitest.ListenAt(t, "127.0.0.1:0", r.Server.Register, r.Server.Options()...)
	r.WriteSchema(clitest.SmallSchema)
	return r
}

func (r *recorded) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *recorded) run(ctx context.Context, args ...string) error {
	a := clitest.QuietApp()
	root := &cobra.Command{SilenceErrors: true, SilenceUsage: true}
	a.SetRoot(root)
	root.AddCommand(WatchCommand(a))
	root.SetArgs(append(args, "--endpoint", r.endpoint, "--insecure"))
	return root.ExecuteContext(ctx)
}

func (r *recorded) catchUp(flags ...string) error {
	return r.run(r.Context(), append([]string{"watch", "--append", r.file, "--once"}, flags...)...)
}

// grant writes so many relationships in one revision.
func (r *recorded) grant(document string, n int) {
	request := &v1.WriteRelationshipsRequest{}
	for i := range n {
		text := fmt.Sprintf("document:%s#viewer@user:u%04d", document, i)
		request.Updates = append(request.Updates, &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: servertest.Relationship(r, text)})
		r.want = append(r.want, "touch "+text+" user:bea ticket")
	}
	ctx := metadata.AppendToOutgoingContext(r.Context(), headers.OnBehalfOf, "user:bea", headers.Reason, "ticket")
	_, err := r.Permissions.WriteRelationships(ctx, request)
	r.must(err)
}

func (r *recorded) propose(tx store.Transaction) {
	r.Helper()
	_, err := r.Replica.Propose(r.Context(), replica.Proposal{Tx: tx})
	r.must(err)
}

func (r *recorded) contents() []byte {
	data, err := os.ReadFile(r.file)
	r.must(err)
	return data
}

// events describes the whole lines of the file, except for checkpoints.
func (r *recorded) events() (all []string) {
	data, _ := os.ReadFile(r.file) // a running watch may not have created it
	for line := range bytes.Lines(data[:bytes.LastIndexByte(data, '\n')+1]) {
		var e changeLine
		r.must(json.Unmarshal(line, &e))
		if e.Operation == checkpointOperation {
			continue
		}
		if at, err := time.Parse(time.RFC3339, e.Time); err != nil || !at.Equal(servertest.StartOfTime) {
			r.Fatalf("wrong time in %s", line)
		}
		text := ""
		if x := e.Relationship; x != nil {
			text = x.Resource + "#" + x.Relation + "@" + x.Subject
		}
		all = append(all, strings.Join(strings.Fields(strings.Join([]string{e.Store, e.Operation, text, e.OnBehalfOf, e.Reason}, " ")), " "))
	}
	return all
}

func (r *recorded) wantComplete(after string) {
	r.Helper()
	if got := r.events(); !slices.Equal(got, r.want) {
		same := 0
		for same < min(len(got), len(r.want)) && got[same] == r.want[same] {
			same++
		}
		r.Fatalf("after %s, the file has %d events, want %d; from the first difference:\n%.300s\n%.300s",
			after, len(got), len(r.want), strings.Join(got[same:], ", "), strings.Join(r.want[same:], ", "))
	}
}

// addStores creates a store that is deleted again, and one as a restore does: its tuples first.
func (r *recorded) addStores(t *testing.T) {
	id := storeWithViewer(t, &cli.Node{Conn: r.Conn})
	_, err := fga.NewOpenFGAServiceClient(r.Conn).DeleteStore(t.Context(), &fga.DeleteStoreRequest{StoreId: id})
	r.must(err)
	testenv.Eventually(t, "the store is purged", func() bool {
		snap, err := r.Replica.SnapshotAt(r.Replica.Head())
		r.must(err)
		defer snap.Close()
		for _, err := range snap.Documents(t.Context(), "fga/", "") {
			r.must(err)
			return false
		}
		return true
	})
	tuple := servertest.ParseRelationship(t, "doc:b#viewer@user:bo")
	prefix := string(store.NewNamespace("AAAAAAAAAA"))
	tuple.Resource.Type = prefix + "doc"
	tuple.Subject.Type = prefix + "user"
	r.propose(store.Transaction{Tuples: []store.TupleUpdate{{Op: store.Touch, Relationship: tuple}}})
	r.propose(store.Transaction{Documents: []store.DocumentUpdate{{Key: "fga/stores/" + id, Class: store.ClassOpen, Value: []byte(`{"name":"restored","space":"AAAAAAAAAA"}`)}}})
	r.want = append(r.want, "docs schema", "docs touch doc:a#viewer@user:ana", "docs delete_store", "restored touch doc:b#viewer@user:bo")
}

func TestAppendResumesAfterCrashAnywhere(t *testing.T) {
	r := startRecorded(t)
	r.grant("a", 3)
	r.addStores(t)
	_, err := r.Permissions.DeleteRelationships(t.Context(), &v1.DeleteRelationshipsRequest{RelationshipFilter: &v1.RelationshipFilter{ResourceType: "document"}})
	r.must(err)
	for i := range 3 {
		r.want = append(r.want, fmt.Sprintf("delete document:a#viewer@user:u%04d", i))
	}
	r.must(r.catchUp())
	r.wantComplete("the first run")
	whole := r.contents()
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	start := 0
	for line := range bytes.Lines(whole) {
		torn := start + 1 + random.IntN(len(line)-1)
		withHole := slices.Clone(whole)
		clear(withHole[max(torn, len(lineStart)):][:1])
		for name, left := range map[string][]byte{
			"a cut between lines": whole[:start], "a torn line": whole[:torn], "a missing line end": whole[:start+len(line)-1],
			"zeros at the end": slices.Concat(whole[:torn], make([]byte, 5000)), "zeros before intact lines": withHole,
		} {
			r.must(os.WriteFile(r.file, left, 0o600))
			r.must(r.catchUp())
			r.wantComplete(fmt.Sprintf("%s at byte %d", name, start))
		}
		start += len(line)
	}
}

func TestAppendReconnectsWithinRevision(t *testing.T) {
	r := startRecorded(t)
	r.grant("a", 900)
	r.grant("b", 900)
	r.grant("c", 900)
	direct := r.endpoint
	dial := func(context.Context) (net.Conn, error) { return net.Dial("tcp", direct) }
	r.endpoint = clienttest.NewProxy(t, dial, "/WatchAll", clienttest.StreamFault{Messages: 1, Reset: true}, clienttest.StreamFault{Messages: 1, Reset: true})
	r.must(r.catchUp())
	r.wantComplete("two resets")
}

func TestAppendWithoutOpenFGA(t *testing.T) {
	r := record(t, servertest.Start(t, func(c *server.Config) { c.OpenFGA.Off = true }))
	r.grant("a", 3)
	r.must(r.catchUp())
	r.wantComplete("a run")
}

// The service of the manual.
func TestAppendAsService(t *testing.T) {
	r := startRecorded(t)
	page, err := os.ReadFile(servertest.RepositoryPath(t, "docs/operate/access-reviews.md"))
	r.must(err)
	command := regexp.MustCompile(`(?m)^ExecStart=/usr/bin/env pemba (.*) /var/lib/pemba-changes/changes.jsonl$`).FindSubmatch(page)
	if command == nil || !bytes.Contains(page, fmt.Append(nil, "\nRestartPreventExitStatus=", cli.ExitRefused)) {
		t.Fatal("the page has no unit that stops at a gap")
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- r.run(ctx, append(strings.Fields(string(command[1])), r.file)...) }()
	r.grant("a", 2)
	testenv.Eventually(t, "the file has the grant", func() bool { return len(r.events()) == len(r.want) })
	if err := r.catchUp(); cli.ExitCode(err) != cli.ExitUnavailable {
		t.Errorf("a second watch on the file: %v", err)
	}
	stop()
	r.must(<-ended)
	r.grant("b", 2)
	r.must(r.catchUp("--from", r.Head()))
	r.wantComplete("a restart")
}

func TestAppendRefusesGap(t *testing.T) {
	r := startRecorded(t)
	r.grant("a", 2)
	r.must(r.catchUp())
	cutRevision, _, _ := bytes.Cut(r.contents(), []byte("u0001"))

	// Revisions without events are no gap.
	r.propose(store.Transaction{Floor: r.Replica.Head()})
	r.must(r.catchUp())
	r.propose(store.Transaction{Floor: r.Replica.Head()})
	r.must(r.catchUp())
	r.wantComplete("the floor has passed the last event")

	whole := r.contents()
	r.grant("b", 1)
	r.propose(store.Transaction{Floor: r.Replica.Head()})
	for _, left := range [][]byte{whole, cutRevision[:bytes.LastIndexByte(cutRevision, '\n')+1]} {
		r.must(os.WriteFile(r.file, left, 0o600))
		if err := r.catchUp(); cli.ExitCode(err) != cli.ExitRefused || !strings.Contains(err.Error(), "gap") || !bytes.Equal(r.contents(), left) {
			t.Errorf("got %v and\n%s", err, r.contents())
		}
	}
	other := startRecorded(t)
	other.file = r.file
	if err := other.catchUp(); cli.ExitCode(err) != cli.ExitRefused || !strings.Contains(err.Error(), "start a new one") {
		t.Errorf("another cluster: %v", err)
	}

	r.must(os.Remove(r.file))
	r.want = nil
	r.grant("c", 1)
	r.must(r.catchUp())
	r.wantComplete("a new file")

	// The explanation sends its reader to that file.
	for document, retained := range map[string]bool{"b": false, "c": true} {
		resp, err := pembav1.NewExplainServiceClient(r.Conn).Explain(t.Context(), &pembav1.ExplainRequest{
			Resource: servertest.Object(t, "document:"+document), Permission: "viewer", Subject: servertest.Subject(t, "user:u0000"),
		})
		r.must(err)
		dated := slices.ContainsFunc(resp.Steps, func(s *pembav1.ExplainStep) bool { return s.Written != nil })
		older := slices.ContainsFunc(resp.Steps, func(s *pembav1.ExplainStep) bool { return s.WrittenBefore != nil })
		if dated != retained || older == retained {
			t.Errorf("document %s: %v", document, resp)
		}
	}
}

func TestAppendSparesOtherFiles(t *testing.T) {
	r := startRecorded(t)
	for _, text := range []string{"notes", "notes\nmore", "\x00\x00\x00\x00binary", "{}\n", `{"revision":"x","operation":"touch"}` + "\n"} {
		r.must(os.WriteFile(r.file, []byte(text), 0o600))
		if err := r.catchUp(); cli.ExitCode(err) != cli.ExitRefused || string(r.contents()) != text {
			t.Errorf("%q became %q: %v", text, r.contents(), err)
		}
	}
}

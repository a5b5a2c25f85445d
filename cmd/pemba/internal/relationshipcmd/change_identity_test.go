package relationshipcmd

import (
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/testenv/clitest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// TestMain keeps interrupted changes out of the user's home directory.
func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "state")
	if err := errors.Join(err, os.Setenv("XDG_STATE_HOME", dir), os.Unsetenv(pipelineVariable)); err != nil {
		log.Fatal(err)
	}
	m.Run()
	if err := os.RemoveAll(dir); err != nil {
		log.Fatal(err)
	}
}

// lossyServer is a node behind a proxy, which can lose all responses after a write.
type lossyServer struct {
	*testing.T
	node        *cli.Node
	endpoint    string
	losesFrom   atomic.Uint64 // a revision; 0 for never
	refusesBulk atomic.Uint32 // the code with which WriteBulk fails
}

func startLossyServer(t *testing.T) *lossyServer {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	s := &lossyServer{T: t}
	s.node, _ = clitest.StartNode(t, &cli.App{Stderr: io.Discard}, `definition user {}
		definition tenant {}
		definition document {
			relation tenant: tenant
			relation viewer: user
			relation reader: user | document#viewer
		}`)
	t.Cleanup(func() {
		if err := s.node.Stop(); err != nil {
			t.Error(err)
		}
	})
	s.listen()
	s.must("touch document:a#tenant@tenant:t document:a#viewer@user:ana document:a#viewer@user:bo", "")
	return s
}

func (s *lossyServer) listen() {
	s.endpoint, _ = clitest.ListenAt(s.T, "127.0.0.1:0", func(*grpc.Server) {}, grpc.UnknownServiceHandler(s.relay))
}

func (s *lossyServer) loses() bool {
	from := s.losesFrom.Load()
	return from != 0 && uint64(s.node.Replica.Head()) >= from
}

// relay relies on an empty message to keep all fields as unknown ones.
func (s *lossyServer) relay(_ any, client grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(client)
	if code := codes.Code(s.refusesBulk.Load()); code != codes.OK && method == pembav1.TransactionService_WriteBulk_FullMethodName {
		return status.Error(code, "stream terminated by RST_STREAM with error code: INTERNAL_ERROR")
	}
	md, _ := metadata.FromIncomingContext(client.Context())
	server, err := s.node.Conn.NewStream(metadata.NewOutgoingContext(client.Context(), md), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	if err != nil {
		return err
	}
	go func() {
		for {
			m := &emptypb.Empty{}
			if client.RecvMsg(m) != nil || server.SendMsg(m) != nil {
				_ = server.CloseSend() // RecvMsg has any error
				return
			}
		}
	}()
	header, _ := server.Header() // likewise
	for err = client.SetHeader(header); err == nil; {
		m := &emptypb.Empty{}
		err = server.RecvMsg(m)
		if err == nil && !s.loses() {
			err = client.SendMsg(m)
		}
	}
	if s.loses() {
		return status.Error(codes.Unavailable, "the response was lost")
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// run replaces the word FILE by a file with the input.
func (s *lossyServer) run(command, input string) (string, error) {
	file := filepath.Join(s.TempDir(), "input")
	if err := os.WriteFile(file, []byte(input), 0o600); err != nil {
		s.Fatal(err)
	}
	var output strings.Builder
	a := &cli.App{Stdin: strings.NewReader(input), Stdout: &output, Stderr: &output}
	root := cli.Group("pemba", "", "", RelationshipCommands(a, nil))
	a.SetRoot(root)
	args := strings.Fields("relationship " + command + " --insecure --endpoint " + s.endpoint)
	if i := slices.Index(args, "FILE"); i >= 0 {
		args[i] = file
	}
	root.SetArgs(args)
	err := root.ExecuteContext(s.Context())
	a.FlushOutput()
	return output.String(), err
}

func (s *lossyServer) must(command, input string) string {
	s.Helper()
	output, err := s.run(command, input)
	if err != nil {
		s.Fatalf("%s: %v\n%s", command, err, output)
	}
	return output
}

// unanswered runs a command that loses all responses from its first write on.
func (s *lossyServer) unanswered(command, input string) string {
	s.Helper()
	s.losesFrom.Store(uint64(s.node.Replica.Head()) + 1)
	defer s.losesFrom.Store(0)
	output, err := s.run(command, input)
	if !cli.OutcomeUnknown(err) {
		s.Fatalf("%s: %v\n%s", command, err, output)
	}
	return output
}

func (s *lossyServer) stored() string { return s.must("read document", "") }

var printedUndo = regexp.MustCompile(`pemba relationship ((?:undo|move) .*) --endpoint`)

func (s *lossyServer) expectRevert(output, want string) {
	s.Helper()
	commands := printedUndo.FindAllStringSubmatch(output, -1)
	if len(commands) != 1 || s.stored() == want {
		s.Fatalf("want a change with one undo:\n%s", output)
	}
	confirmation := " --yes"
	if strings.HasPrefix(commands[0][1], "move") {
		confirmation = " --force"
	}
	s.must(commands[0][1]+confirmation, "")
	if got := s.stored(); got != want {
		s.Errorf("after %s:\n%s\nwant:\n%s", commands[0][1], got, want)
	}
}

const (
	newViewers    = "document:a#viewer@user:cy\ndocument:b#viewer@user:cy\ndocument:c#viewer@user:cy\n"
	deployViewers = "import FILE --replace document#viewer --yes"
)

func manyViewers() string {
	var many strings.Builder
	for i := range maxUpdates {
		fmt.Fprintf(&many, "document:a#viewer@user:u%d\n", i)
	}
	return many.String()
}

func TestUndoAfterLostResponse(t *testing.T) {
	for _, c := range []struct{ command, input string }{
		{"import FILE", newViewers},
		{"import - --batch 1", newViewers},
		{"import FILE --create --resume", newViewers},
		{deployViewers, newViewers},
		{"import - --replace document#viewer --yes --input-complete --batch 1", newViewers},
		{"delete document:a#viewer@user:ana", ""},
		{"delete -", manyViewers() + "document:a#viewer@user:ana"},
		{"bulk-delete document --yes", ""},
		{"delete-object user:ana --yes", ""},
		{"delete-object tenant:t --cascade document#tenant --yes", ""},
		{"undo HEAD --yes", ""},
	} {
		t.Run(c.command, func(t *testing.T) {
			s := startLossyServer(t)
			before := s.stored()
			for _, useFirst := range []bool{true, false} {
				command := strings.Replace(c.command, "HEAD", fmt.Sprint(s.node.Replica.Head()), 1)
				first := s.unanswered(command, c.input)
				output := s.must(command, c.input)
				if useFirst {
					output = first
				}
				s.expectRevert(output, before)
			}
		})
	}
}

func TestRepetitionContinuesChange(t *testing.T) {
	for name, between := range map[string]func(s *lossyServer, first, before string){
		"on another member":  func(s *lossyServer, _, _ string) { s.listen() },
		"after another loss": func(s *lossyServer, _, _ string) { s.unanswered(deployViewers, newViewers) },
		"after its undo":     (*lossyServer).expectRevert,
		"after a refusal": func(s *lossyServer, _, _ string) {
			s.must("touch document:z#viewer@user:late", "")
			if _, err := s.run("import FILE --replace document#viewer", newViewers); cli.ExitCode(err) != cli.ExitUsage {
				s.Fatal(err)
			}
			s.must("delete document:z#viewer@user:late", "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := startLossyServer(t)
			before := s.stored()
			between(s, s.unanswered(deployViewers, newViewers), before)
			s.expectRevert(s.must(deployViewers, newViewers), before)
		})
	}
}

func TestRepetitionThatItsCountRefuses(t *testing.T) {
	s := startLossyServer(t)
	before := s.stored()
	s.unanswered("bulk-delete document --count 3", "")
	output, err := s.run("bulk-delete document --count 3", "")
	if cli.ExitCode(err) != cli.ExitConflict {
		t.Fatal(err)
	}
	s.expectRevert(output, before)
}

func TestRepeatedMovePrintsItsReverse(t *testing.T) {
	s := startLossyServer(t)
	before := s.stored()
	s.unanswered("move document#viewer reader --force", "")
	s.expectRevert(s.must("move document#viewer reader --force", ""), before)
}

func TestImportWithoutStreamPrintsItsUndo(t *testing.T) {
	s := startLossyServer(t)
	before := s.stored()
	s.refusesBulk.Store(uint32(codes.Internal))
	input := newViewers + manyViewers()
	s.expectRevert(s.must("import FILE", input), before)
	s.unanswered("import FILE", input)
	s.expectRevert(s.must("import FILE", input), before)
	s.expectRevert(s.unanswered("import FILE", input), before)
	s.unanswered("import FILE", input)
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	s.expectRevert(s.must("import FILE", input), before)
}

// Otherwise the undo of an unchanged deployment would revert the previous one.
func TestReportedChangeIsNotContinued(t *testing.T) {
	s := startLossyServer(t)
	s.unanswered(deployViewers, newViewers)
	s.must(deployViewers, newViewers)
	if output := s.must(deployViewers, newViewers); printedUndo.MatchString(output) {
		t.Error(output)
	}
}

func TestRunWithNewEffectIsAnotherChange(t *testing.T) {
	for _, command := range []string{"bulk-delete document:a viewer --yes", deployViewers} {
		s := startLossyServer(t)
		first := s.unanswered(command, newViewers)
		s.must("touch document:a#viewer@user:hired", "")
		before := s.stored()
		second := s.must(command, newViewers)
		if _, err := s.run(printedUndo.FindStringSubmatch(first)[1]+" --yes", ""); !strings.Contains(fmt.Sprint(err), "several runs") {
			t.Errorf("the ambiguous change ID has the result %v", err)
		}
		s.expectRevert(second, before)
	}
}

func TestInterruptedRepetitionSparesCompletedRun(t *testing.T) {
	const command = "bulk-delete document:a viewer --yes"
	s := startLossyServer(t)
	before := s.stored()
	s.unanswered(command, "")
	s.expectRevert(s.unanswered(command, ""), before) // it has shown that it only repeats the first

	s.unanswered(command, "")
	s.must("touch document:a#viewer@user:hired", "")
	before = s.stored()
	s.refusesBulk.Store(uint32(codes.Unavailable))
	output := s.unanswered(command, "")
	if _, err := s.run(printedUndo.FindStringSubmatch(output)[1]+" --yes", ""); !strings.Contains(fmt.Sprint(err), "has written nothing") {
		t.Fatalf("the undo of a run that wrote nothing has the result %v", err)
	}
	s.refusesBulk.Store(0)
	s.expectRevert(s.unanswered(command, ""), before)
}

func TestImportIsRepeatedWithAnotherBatch(t *testing.T) {
	s := startLossyServer(t)
	before := s.stored()
	input := newViewers + "document:a#viewer@user:ana\n"
	if _, err := s.run("import FILE --create --batch 2", input); cli.ExitCode(err) != cli.ExitConflict || s.stored() == before {
		t.Fatalf("the import was to stop halfway: %v", err)
	}
	s.expectRevert(s.must("import FILE --batch 3", input), before)

	// The first run has ended, so one that begins like it does not continue it.
	if _, err := s.run("import FILE --create --batch 2", input); cli.ExitCode(err) != cli.ExitConflict {
		t.Fatal(err)
	}
	s.must("import FILE --batch 3", input)
	before = s.stored()
	s.expectRevert(s.must("import FILE --create --resume --batch 2", input+"document:d#viewer@user:di\n"), before)
}

func TestOtherInputIsAnotherChange(t *testing.T) {
	for _, command := range []string{"import -", deployViewers} {
		s := startLossyServer(t)
		s.unanswered(command, newViewers)
		before := s.stored()
		s.expectRevert(s.must(command, newViewers+"document:d#viewer@user:di\n"), before)
	}
}

func TestPipelineIsRetriedOnAnotherMachine(t *testing.T) {
	s := startLossyServer(t)
	before := s.stored()
	t.Setenv(pipelineVariable, "41")
	s.unanswered(deployViewers, newViewers)
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	s.expectRevert(s.must(deployViewers, newViewers), before)

	s.must(deployViewers, newViewers)
	t.Setenv(pipelineVariable, "42")
	if output := s.must(deployViewers, newViewers); printedUndo.MatchString(output) {
		t.Error(output)
	}
}

func TestChangeWithoutStateDirectory(t *testing.T) {
	s := startLossyServer(t)
	t.Setenv("XDG_STATE_HOME", os.DevNull)
	if output := s.must("delete-object user:bo --yes", ""); strings.Contains(output, "warning") {
		t.Error(output)
	}
	before := s.stored()
	output := s.unanswered(deployViewers, newViewers)
	if !strings.Contains(output, pipelineVariable) {
		t.Error(output)
	}
	s.expectRevert(output, before)
}

func TestUndoRefusesUnknownChangeID(t *testing.T) {
	s := startLossyServer(t)
	for id, want := range map[string]int{"0123456789abcdef": cli.ExitRefused, "4711": cli.ExitUsage, "0123456789abcdef@": cli.ExitUsage} {
		if _, err := s.run("undo --yes --change-id "+id, ""); cli.ExitCode(err) != want {
			t.Errorf("%s: got %v, want exit code %d", id, err, want)
		}
	}
}

func TestUnchangedImportPrintsNoUndo(t *testing.T) {
	for _, command := range []string{"import FILE", "import - --batch 1"} {
		s := startLossyServer(t)
		s.must(command, newViewers)
		if output := s.must(command, newViewers); strings.Contains(output, "undo") || !strings.Contains(output, "changed nothing") {
			t.Errorf("%s must say that it changed nothing, and print no undo:\n%s", command, output)
		}
		before := s.stored()
		s.expectRevert(s.must(command, "document:a#viewer@user:al\n"+newViewers), before)
	}
}

func TestUnchangedRunOfConstantPipeline(t *testing.T) {
	t.Setenv(pipelineVariable, "nightly")
	for _, command := range []string{"import FILE", deployViewers} {
		s := startLossyServer(t)
		for _, unchanged := range []bool{false, true, false, true} {
			if !unchanged {
				s.must("delete document:b viewer user:cy", "")
			}
			output := s.must(command, newViewers)
			if strings.Contains(output, "to revert the earlier") != unchanged {
				t.Errorf("%s, unchanged %t:\n%s", command, unchanged, output)
			}
		}
	}
}

package migratecmd

import (
	"context"
	"io"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/querycmd"
	"github.com/pemba-authz/pemba/cmd/pemba/internal/relationshipcmd"
	"github.com/pemba-authz/pemba/cmd/pemba/internal/schemacmd"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/cli/nodeserver"
)

// importRun is a command that runs in this process, beside its test.
type importRun struct {
	*testing.T
	interrupt func()
	ended     chan int
	printed   chan struct{}

	mu   sync.Mutex
	text strings.Builder // stdout and stderr
}

// startImport starts a command against the Pemba at an address.
func startImport(ctx context.Context, t *testing.T, address string, args ...string) *importRun {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	r := &importRun{T: t, interrupt: cancel, ended: make(chan int, 1), printed: make(chan struct{}, 1)}
	a := &cli.App{Stdin: io.MultiReader(), Stdout: r, Stderr: r, NewNodeServer: nodeserver.New}
	root := cli.Group("pemba", "", "", ImportCommands(a), ExportCommands(a),
		querycmd.CheckCommand(a), relationshipcmd.OpenFGACommands(a, schemacmd.ModelPlanCommand(a)), relationshipcmd.RelationshipCommands(a, nil), schemacmd.SchemaCommands(a))
	a.SetRoot(root)
	root.SetArgs(append([]string{"--endpoint", address, "--insecure"}, args...))
	go func() {
		defer cancel()
		r.ended <- a.Report(root.ExecuteContext(ctx))
	}()
	return r
}

func (r *importRun) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	select {
	case r.printed <- struct{}{}:
	default:
	}
	return r.text.Write(p)
}

func (r *importRun) output() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.text.String()
}

// prints waits until the command has printed a text.
func (r *importRun) prints(want string) {
	r.Helper()
	for !strings.Contains(r.output(), want) {
		select {
		case <-r.printed:
		case code := <-r.ended:
			r.Fatalf("exit code %d before %q:\n%s", code, want, r.output())
		case <-time.After(time.Minute):
			r.Fatalf("still no %q:\n%s", want, r.output())
		}
	}
}

// consent demands a refusal to discard Pemba's own writes, and returns the flag that it offers.
func (r *importRun) consent() string {
	r.Helper()
	out := r.ends(cli.ExitConflict, "--replace --discard-through ")
	return "--discard-through=" + regexp.MustCompile(`--discard-through (\d+)`).FindStringSubmatch(out)[1]
}

// ends waits for the end, demands an exit code and texts, and returns what was printed.
func (r *importRun) ends(code int, texts ...string) string {
	r.Helper()
	if got := <-r.ended; got != code {
		r.Fatalf("exit code %d, want %d:\n%s", got, code, r.output())
	}
	for _, want := range texts {
		if !strings.Contains(r.output(), want) {
			r.Fatalf("no %q in:\n%s", want, r.output())
		}
	}
	return r.output()
}

package relationshipcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/testenv"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/testenv/clitest"
)

// endless gives lines until n of them were read, then interrupts.
type endless struct {
	n, interruptAt int
	interrupt      func()
}

func (e *endless) Read(p []byte) (int, error) {
	if e.n == e.interruptAt {
		e.interrupt()
		return 0, context.Canceled
	}
	e.n++
	return copy(p, fmt.Sprintf("document:d%d#viewer@user:ana\n", e.n)), nil
}

// TestInterruptedImport interrupts an import and resumes it.
func TestInterruptedImport(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	var out strings.Builder
	a := &cli.App{Stdout: &out, Stderr: io.Discard, Format: "auto"}
	n, _ := clitest.StartNode(t, a, clitest.SmallSchema)
	defer func() {
		if err := errors.Join(n.Replica.Verify(t.Context(), nil), n.Stop()); err != nil {
			t.Error(err)
		}
	}()
	a.SetRoot(&cobra.Command{}) // the printed undo names the server of the command line
	t.Setenv("PEMBA_ENDPOINT", "one:1")
	cl := cli.NewClient(n.Conn)
	a.Stdin = &endless{interruptAt: 1000, interrupt: func() {
		testenv.Eventually(t, "something is written", func() bool { return n.Replica.Status().Store.Relationships > 0 })
		interrupt()
	}}
	err := importFrom(ctx, a, cl, cli.StdinName, ImportFlags{batch: 10, Create: true})
	if !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v, want an interrupted import", err)
	}
	written := n.Replica.Status().Store.Relationships
	if written == 0 || !strings.Contains(err.Error(), "--resume") {
		t.Fatalf("it should have written something and say how to go on: %v", err)
	}
	var whole strings.Builder
	for i := range 3000 {
		fmt.Fprintf(&whole, "document:d%d#viewer@user:ana\n", i+1)
	}
	// A transaction of the first import can still commit after the second has read what is stored.
	testenv.Eventually(t, "the import is resumed", func() bool {
		a.Stdin = strings.NewReader(whole.String())
		err = importFrom(t.Context(), a, cl, cli.StdinName, ImportFlags{Create: true, resume: true})
		return err == nil || !strings.Contains(err.Error(), "already exists")
	})
	if err != nil {
		t.Fatal(err)
	}
	if n := n.Replica.Status().Store.Relationships; n < 3000 {
		t.Errorf("%d relationships are stored, want at least 3000", n)
	}
	// A transaction on its way when the first import ended may have come after the count.
	counts := regexp.MustCompile(`: (\d+) relationships imported .*, (\d+) already stored`).FindStringSubmatch(out.String())
	if counts == nil {
		t.Fatalf("the second import should say how many were stored before: %s", &out)
	}
	imported, _ := strconv.ParseInt(counts[1], 10, 64)
	if before, _ := strconv.ParseInt(counts[2], 10, 64); before < written || imported+before != 3000 {
		t.Errorf("of 3000 at least %d were stored before the second import: %s", written, &out)
	}
}

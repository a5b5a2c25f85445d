package relationshipcmd

import (
	"context"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func TestPrintedUndo(t *testing.T) {
	t.Setenv("PEMBA_ENDPOINT", "one:1")
	t.Setenv("PEMBA_DATA_DIR", "")
	for _, c := range []struct {
		revisions []uint64
		resumed   int
		linked    bool
		failure   error
		want      string
	}{
		{[]uint64{7, 8}, 0, false, nil, "undo 7..8 --endpoint one:1\n"},
		{nil, 0, true, context.Canceled, "changes --endpoint one:1\n"},
		{[]uint64{7}, 0, false, context.Canceled, "changes --from 7 --limit 0 --endpoint one:1\n"},
		{[]uint64{7}, 0, true, context.Canceled, "undo 7 --whole --endpoint one:1\n"},
		{[]uint64{1, 3, 5, 7}, 0, true, nil, "undo 1,7 --whole --endpoint one:1\n"},
		{[]uint64{1, 3, 5, 7}, 0, false, nil, "undo 1,3,5,7 --endpoint one:1\n"},
		{[]uint64{1, 3, 5, 7, 9, 11, 13}, 3, true, nil, "undo 1,3,5,7,13 --whole --endpoint one:1\n"},
	} {
		w := &written{linked: c.linked, resumed: c.resumed, unanswered: c.failure != nil}
		for _, revision := range c.revisions {
			w.add(revision)
		}
		var notes strings.Builder
		a := &cli.App{Stderr: &notes}
		a.SetRoot(&cobra.Command{})
		run := &changeRun{app: a, flags: &changeFlags{}, name: "delete"}
		run.noteUndo(t.Context(), w, c.failure)
		if !strings.HasSuffix(notes.String(), "pemba relationship "+c.want) {
			t.Errorf("%+v: %s", c, notes.String())
		}
	}
}

// interruptedDelete may lift a ban, and is interrupted after one transaction.
type interruptedDelete struct{ operation }

func (interruptedDelete) identity() (string, error) {
	return "", nil
}

func (interruptedDelete) plan(context.Context) (*proposal, error) {
	return &proposal{
		plan:    &pembav1.ChangePlan{Digest: "0123", Deleted: 2, DeletesMayGrant: true, Linked: true},
		deletes: func() (*pembav1.CompareAccessRequest, error) { return nil, errTooLargeToCompare },
	}, nil
}

func (interruptedDelete) write(_ context.Context, _ string, w *written) error {
	w.add(7)
	return context.Canceled
}

func TestNotesOfInterruptedChange(t *testing.T) {
	var notes strings.Builder
	a := &cli.App{Stderr: &notes}
	a.SetRoot(&cobra.Command{})
	run := &changeRun{app: a, name: "delete", flags: &changeFlags{digest: "0123"}}
	if err := run.run(metadata.AppendToOutgoingContext(t.Context(), headers.Suspend, "true"), interruptedDelete{}); err == nil {
		t.Fatal("the interruption was not reported")
	}
	for _, want := range []string{"undo 7 --whole --suspend", "may have given access", "has a new digest"} {
		if !strings.Contains(notes.String(), want) {
			t.Errorf("%q is missing in:\n%s", want, notes.String())
		}
	}
}

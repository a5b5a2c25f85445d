package datacmd

import (
	"context"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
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
		run := &changeRun{app: a, name: "delete"}
		run.noteUndo(w, c.failure)
		if !strings.HasSuffix(notes.String(), "pemba relationship "+c.want) {
			t.Errorf("%+v: %s", c, notes.String())
		}
	}
}

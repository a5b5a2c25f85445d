package datacmd

import (
	"context"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
)

func TestNoUndoCommandAfterAFailure(t *testing.T) {
	var revisions revisionList
	revisions.add(7)
	for failure, want := range map[error]string{nil: "undo 7", context.Canceled: "changes --from 7"} {
		var notes strings.Builder
		a := &cli.App{}
		a.Stderr = &notes
		revisions.noteUndo(a, "delete", failure)
		if !strings.Contains(notes.String(), "pemba relationship "+want) {
			t.Errorf("after %v: %s", failure, notes.String())
		}
	}
}

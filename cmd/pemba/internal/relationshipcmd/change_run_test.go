package relationshipcmd

import (
	"io"
	"testing"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
)

func quietRun(cl *cli.Client, flags changeFlags) *changeRun {
	a := &cli.App{Stdout: io.Discard, Stderr: io.Discard, Format: "auto"}
	a.SetRoot(&cobra.Command{})
	return &changeRun{app: a, client: cl, flags: &flags, name: "change", done: "written", plansFirst: true, noUndo: true}
}

func bulkDelete(t *testing.T, run *changeRun, f filter) error {
	return run.run(t.Context(), &filterDelete{changeRun: run, filter: f})
}

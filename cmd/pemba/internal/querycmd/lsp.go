package querycmd

import (
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/analysis/lsp"
	"github.com/pemba-authz/pemba/internal/cli"
)

func LSPCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "lsp",
		Short: "Run the language server: diagnostics, completion, definitions, renaming and formatting",
		Long: `Serves the Language Server Protocol on stdin and stdout, for schemas (*.zed) and
validation files (*.yaml). Editors start it; see docs/model/testing.md.`,
		Args: cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			return lsp.Serve(c.Context(), lsp.Config{Version: cli.BuildVersion().Version, NewSuite: cli.NewValidationFile}, a.Stdin, a.Stdout)
		},
	}
}

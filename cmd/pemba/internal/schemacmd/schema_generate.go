package schemacmd

import (
	"go/token"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/schemacmd/schemagen"
	"github.com/pemba-authz/pemba/internal/cli"
)

func schemaGenerateCommand(a *cli.App) *cobra.Command {
	var lang, pkg string
	c := &cobra.Command{
		Use:   "generate FILE|-",
		Short: "Generate typed names for Go or TypeScript",
		Long: `Prints declarations for the Go or TypeScript client, so that a misspelt permission or a wrong
subject type is a compile error. FILE is a schema or a validation file. The command works
offline, and its output is deterministic. See docs/build/clients.md.`,
		Example: "  pemba schema generate schema.zed --lang go > authz/authz.go\n  pemba schema generate schema.zed --lang ts > schema.ts",
		Args:    cli.ExactArgs(1, "FILE or -"),
		RunE: func(c *cobra.Command, args []string) error {
			switch {
			case lang == "":
				return cli.Needs(c, "--lang go or --lang ts")
			case lang != "go" && lang != "ts":
				return cli.Usagef("--lang %q is not supported: expected go or ts", lang)
			case lang != "go" && c.Flags().Changed("package"):
				return cli.Usagef("--package requires --lang go")
			case !token.IsIdentifier(pkg) || pkg == "_":
				return cli.Usagef("--package %q is not a Go package name: expected an identifier such as authz", pkg)
			}
			compiled, warnings, err := SchemaFromFile(a, args[0])
			if err != nil {
				return err
			}
			if len(compiled.Types()) == 0 {
				return cli.Refusedf("%s has no definitions to generate names for", cli.DisplayName(args[0]))
			}
			for _, w := range warnings {
				a.Note("warning: %s", w)
			}
			var code []byte
			if lang == "ts" {
				code = schemagen.TypeScript(compiled)
			} else if code, err = schemagen.Go(compiled, pkg); err != nil {
				return cli.Refusedf("%s: %w", cli.DisplayName(args[0]), err)
			}
			_, err = a.Stdout.Write(code)
			return err
		},
	}
	c.Flags().StringVar(&lang, "lang", "", "`LANGUAGE` to generate: go or ts (required)")
	c.Flags().StringVar(&pkg, "package", "authz", "`NAME` of the Go package")
	cli.Complete(c, "lang", "go", "ts")
	return c
}

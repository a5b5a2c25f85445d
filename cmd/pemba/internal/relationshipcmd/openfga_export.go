package relationshipcmd

import (
	"context"
	"io"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/fgaexport"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
)

// ExportStoreCommand returns "pemba export openfga".
func ExportStoreCommand(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "openfga [FILE]",
		Short: "Write one store as a store file",
		Long: `Writes a model, its assertions and the tuples of one revision, in the format that
"pemba import openfga" and "fga store import" read. Tuples that the model does not allow are
written as comments. A FILE is written atomically.`,
		Example: "  pemba export openfga docs.fga.yaml --store docs\n  pemba export openfga --store docs --at 2h",
		Args:    cli.RangeArgs(0, 1, "at most one FILE"),
	}
	withStore := inStore(a, c)
	e := &fgaexport.Export{}
	at := ""
	cli.AtFlag(c, &at)
	c.Flags().StringVar(&e.ModelID, "model-id", "", "id of the model (default: the newest)")
	c.RunE = func(c *cobra.Command, args []string) error {
		if a.Format != "auto" && a.Format != "yaml" {
			return cli.Usagef("-o %s: a store file is always YAML", a.Format)
		}
		ctx := c.Context()
		return withStore(func(cl *cli.Client, id string) (err error) {
			e.Client = cl.OpenFGA
			e.StoreID = id
			if e.Name, e.Token, err = storeNow(ctx, cl, id); err == nil && at != "" {
				e.Token, err = cl.Token(ctx, "--at", at)
			}
			if err != nil {
				return err
			}
			if len(args) == 0 || args[0] == "-" {
				err = e.Write(ctx, a.Stdout)
			} else {
				err = backup.Whole(args[0], func(w io.Writer) error { return e.Write(ctx, w) })
			}
			if err != nil {
				return err
			}
			a.Note("exported %s with model %s at revision %s", humanize.Count(e.Tuples, "tuple"), e.ModelID, cl.Number(ctx, e.Token))
			if e.Ignored > 0 {
				a.Note("warning: the model does not allow %s; the file lists such tuples as comments, which an import skips", humanize.Count(e.Ignored, "other tuple"))
			}
			return nil
		})
	}
	return c
}

// storeNow returns the name of a store and the token of the newest revision.
func storeNow(ctx context.Context, cl *cli.Client, id string) (name, token string, err error) {
	var header metadata.MD
	s, err := cl.OpenFGA.GetStore(ctx, &fga.GetStoreRequest{StoreId: id}, grpc.Header(&header))
	if err != nil {
		return "", "", err
	}
	tokens := header.Get(headers.ZedToken)
	if len(tokens) == 0 {
		return "", "", cli.Refusedf("the response has no Pemba-Zed-Token: the server is not Pemba, or a proxy removes that header")
	}
	return s.GetName(), tokens[0], nil
}

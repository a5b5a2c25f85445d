package schemacmd

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/attribution"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// historyPage is how many are asked for at once.
const historyPage = 1_000

// schemaVersionJSON is a schema that was written, as data.
type schemaVersionJSON struct {
	Revision   uint64 `json:"revision"`
	Token      string `json:"token"`
	Time       string `json:"time,omitempty"` // missing: it is not known any more
	Actor      string `json:"actor,omitempty"`
	OnBehalfOf string `json:"on_behalf_of,omitempty"`
	Reason     string `json:"reason,omitempty"`
	Bytes      uint64 `json:"bytes"`
	ModelID    string `json:"model_id,omitempty"`
}

func schemaHistoryCommand(a *cli.App) *cobra.Command {
	var store storeFlag
	c := &cobra.Command{
		Use:   "history",
		Short: "List the schemas that were written, newest first",
		Long: `Lists the schemas of the retained history, with who wrote them, when and why. Print one
with pemba schema read --at REVISION. With --store, it lists all models with their ids, which
"pemba schema read --model-id" takes.`,
		Args: cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			return a.WithClient(c.Context(), func(cl *cli.Client) error {
				storeID, err := store.id(c.Context(), cl)
				if err != nil {
					return err
				}
				columns := []string{"revision", "time", "actor", "reason", "bytes", "on_behalf_of"}
				if storeID != "" {
					columns = append(columns, "model_id")
				}
				out := a.List(columns...)
				return errors.Join(printSchemas(c.Context(), cl, storeID, out), out.Close())
			})
		},
	}
	store.declare(c)
	return c
}

func printSchemas(ctx context.Context, cl *cli.Client, storeID string, out *cli.Printer) error {
	req := &consolev1.ListSchemasRequest{Consistency: cli.ConsistencyAt(""), OptionalLimit: historyPage, StoreId: storeID}
	for {
		page, err := cl.Tools.ListSchemas(ctx, req)
		if err != nil {
			return err
		}
		if page.GetStoreId() != storeID {
			return cli.Refusedf("the server is too old for --store on this command: upgrade it")
		}
		for _, s := range page.GetSchemas() {
			d := schemaVersionJSON{
				Revision: s.GetRevision(), Token: s.GetWrittenAt().GetToken(), Actor: s.GetActor(), OnBehalfOf: s.GetOnBehalfOf(), Reason: s.GetReason(),
				Bytes: s.GetBytes(), ModelID: s.GetModelId(),
			}
			if s.GetRecorded() {
				d.Time = s.GetTime().AsTime().Format(time.RFC3339)
			}
			revision := strconv.FormatUint(d.Revision, 10)
			text := cli.Words(revision, d.ModelID, d.Time, cli.Author(d.Actor, attribution.Claim{OnBehalfOf: d.OnBehalfOf}), cli.OneLine(d.Reason))
			cells := []string{revision, d.Time, d.Actor, cli.OneLine(d.Reason), strconv.FormatUint(d.Bytes, 10), cli.OneLine(d.OnBehalfOf)}
			if storeID != "" {
				cells = append(cells, d.ModelID)
			}
			if err := out.Add(cli.Item{Text: text, Cells: cells, Value: d}); err != nil {
				return err
			}
		}
		req.OptionalCursor = page.GetAfterResultCursor()
		if req.OptionalCursor == nil {
			return nil
		}
	}
}

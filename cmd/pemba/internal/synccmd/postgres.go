package synccmd

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/pgsync"
	"github.com/pemba-authz/pemba/internal/connector/setrows"
)

const syncPostgresHelp = `Creates tables of permission sets in a PostgreSQL database, and functions that query them.
It fills the tables and applies every change, until Ctrl-C. After a crash it continues where
it was. Grants, views and policies survive a rebuild. If several processes run for the same
tables, one writes and the others wait to take over.

A database serves one cluster, and refuses the processes of any other, such as a restored copy.
If this cluster replaces that one, run the command once with --take-over.

Without --url it uses the environment variables of PostgreSQL's own tools: PGHOST, PGUSER,
PGSERVICE and the others.`

// usualSyncLag is the age that the heartbeat of a healthy process can reach.
const usualSyncLag = 2 * time.Second

func syncPostgresCommand(a *cli.App) *cobra.Command {
	var (
		f           syncFlags
		url, schema string
		staleness   time.Duration
		options     pgsync.Options
		listing     pgsync.Listing
	)
	c := f.command(a, &keeper{
		attach: func(s *syncer) { options.Sources = &sourcePositions{syncer: s} },
		open: func(ctx context.Context, _ func()) (setrows.Target, error) {
			return pgsync.Connect(ctx, url, schema, options)
		},
		lost: pgsync.Lost,
		query: func(root *setrows.Root, subjectType string) (string, error) {
			return listing.Query(schema, root, subjectType), nil
		},
	}, "print-sql")
	c.Use = "postgres"
	c.Short = "Synchronize permission sets to PostgreSQL"
	c.Long = syncPostgresHelp
	c.Example = "  pemba sync postgres --url postgres://app@db/app --follow document#view@user\n  pemba sync postgres --follow document#view@user --print-sql --table files --key-type uuid"
	flags := c.Flags()
	flags.StringVar(&url, "url", "", "address of the database, as postgres://USER:PASSWORD@HOST/DATABASE")
	flags.StringVar(&schema, "schema", "pemba", "schema of the tables")
	flags.DurationVar(&staleness, "max-staleness", 0, "age of the heartbeat above which queries fail; 0 removes the limit (default: the stored limit, or 1h)")
	flags.StringVar(&listing.Table, "table", "", "your table in --print-sql, as TABLE or SCHEMA.TABLE (default: the type with an s)")
	flags.StringVar(&listing.Key, "key-column", "id", "column with the object's id in --print-sql")
	flags.StringVar(&listing.KeyType, "key-type", "text", "type of the key column in --print-sql: text, uuid or bigint")
	flags.StringVar(&listing.Order, "order-column", "created", "column to sort by in --print-sql")
	c.MarkFlagsMutuallyExclusive("max-staleness", "verify")
	c.PreRunE = func(*cobra.Command, []string) error {
		if !slices.Contains([]string{"text", "uuid", "bigint"}, listing.KeyType) {
			return cli.Usagef("--key-type is %q, but must be text, uuid or bigint", listing.KeyType)
		}
		if least := max(usualSyncLag, 2*f.every); staleness != 0 && staleness < least {
			return cli.Usagef("--max-staleness is %v, which healthy tables exceed: specify at least %v, or 0 for no limit", staleness, least)
		}
		if flags.Changed("max-staleness") {
			options.MaxStaleness = &staleness
		}
		options.Once = f.once
		options.ClusterList = len(f.follow) == 0
		return nil
	}
	return c
}

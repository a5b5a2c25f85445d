package migratecmd

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/relationshipcmd"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/migrate/spicedb"
)

func ExportCommands(a *cli.App) *cobra.Command {
	return cli.Group("export", "Migrate back to SpiceDB, or export an OpenFGA store", `Copies Pemba's data into another engine. To write relationships to a file, see
pemba relationship export.`, exportSpiceDBCommand(a), relationshipcmd.ExportStoreCommand(a))
}

func exportSpiceDBCommand(a *cli.App) *cobra.Command {
	var f migrationFlags
	var target cli.Access
	var replace bool
	c := &cobra.Command{
		Use:   "spicedb --target HOST:PORT",
		Short: "Copy the schema and the relationships into a running SpiceDB",
		Long: `The reverse of pemba import spicedb: writes what differs, compares every relationship and a
sample of checks, and exits with 3 if any differ. While a change is written that SpiceDB
cannot take in one transaction, all its permissions are empty.

SpiceDB refuses Pemba's tokens: clear those that applications have stored.`,
		Example: "  ZED_TOKEN=KEY pemba export spicedb --target spicedb:50051 --replace --follow",
		Args:    cli.RangeArgs(0, 0, "no arguments"),
		RunE: func(c *cobra.Command, _ []string) error {
			if target.Endpoint == "" || strings.Contains(target.Endpoint, "/") {
				return cli.Needs(c, "--target HOST:PORT")
			}
			if err := f.check(c, nil, "target", target.Endpoint); err != nil {
				return err
			}
			err := exportSpiceDB(c.Context(), a, target, f, replace)
			if errors.Is(err, context.Canceled) {
				return errors.New("interrupted; the same command with --replace continues the export")
			}
			return migrationError(err)
		},
	}
	f.declare(c)
	c.Flags().StringVar(&target.Endpoint, "target", "", "gRPC address of SpiceDB, as HOST:PORT")
	c.Flags().StringVar(&target.Token, "target-token", "", "preshared key or token for SpiceDB (or ZED_TOKEN)")
	c.Flags().BoolVar(&target.Insecure, "target-insecure", false, "connect to SpiceDB without TLS")
	c.Flags().StringVar(&target.CA, "target-ca", "", "PEM file of the CA that signed SpiceDB's certificate")
	c.Flags().StringVar(&target.Cert, "target-cert", "", "PEM file of the client certificate for SpiceDB")
	c.Flags().StringVar(&target.Key, "target-key", "", "PEM file of the private key for the client certificate")
	c.Flags().BoolVar(&replace, "replace", false, "copy even if SpiceDB has data: replaces its schema, and deletes the relationships that Pemba does not have")
	return c
}

func exportSpiceDB(ctx context.Context, a *cli.App, target cli.Access, f migrationFlags, replace bool) (err error) {
	target.Token = cmp.Or(target.Token, os.Getenv("ZED_TOKEN"))
	if err := target.Check(); err != nil {
		return withTargetFlags(err)
	}
	conn, err := cli.DialOne(target)
	if err != nil {
		return withTargetFlags(err)
	}
	defer func() { _ = conn.Close() }() // every write was answered
	if _, err := v1.NewSchemaServiceClient(conn).ReadSchema(ctx, &v1.ReadSchemaRequest{}); err != nil && status.Code(err) != codes.NotFound {
		return withTargetFlags(err)
	}
	reporter := newMigrationReporter(a)
	defer reporter.finish()
	return a.WithClient(ctx, func(cl *cli.Client) error {
		source, err := spicedb.Server(ctx, "Pemba", cl.Conn)
		if err != nil {
			return err
		}
		return moveSpiceDB(ctx, a, cl, &spicedb.Import{Source: source, Pemba: conn, Replace: replace, Back: true, BackTo: target.Endpoint}, f, reporter)
	})
}

// withTargetFlags makes the hints in an error of a connection name the flags for the target.
func withTargetFlags(err error) error {
	return &cli.CodedError{Code: cli.ExitCode(err), Err: errors.New(strings.ReplaceAll(withSourceFlags(err).Error(), "--source", "--target"))}
}

package main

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

	"github.com/pemba-authz/pemba/cmd/pemba/migrate/spicedb"
)

func exportCommands(a *app) *cobra.Command {
	return group("export", "Move back to SpiceDB", `Copies what Pemba holds into another engine. To write relationships to a file, see
pemba relationship export.`, exportSpiceDBCommand(a))
}

func exportSpiceDBCommand(a *app) *cobra.Command {
	var f migrationFlags
	var target access
	var replace bool
	c := &cobra.Command{
		Use:   "spicedb --target HOST:PORT",
		Short: "Copy the schema and the relationships into a running SpiceDB",
		Long: `The reverse of pemba import spicedb: writes what differs, compares every relationship and a
sample of checks, and exits with 3 if any differ. While a change is written that SpiceDB
cannot take in one transaction, all its permissions are empty.

SpiceDB refuses Pemba's tokens: clear those that applications have stored.`,
		Example: "  ZED_TOKEN=KEY pemba export spicedb --target spicedb:50051 --replace --follow",
		Args:    between(0, 0, "no arguments"),
		RunE: func(c *cobra.Command, _ []string) error {
			if target.Endpoint == "" || strings.Contains(target.Endpoint, "/") {
				return needs(c, "--target HOST:PORT")
			}
			if err := f.check(c, nil, "target", target.Endpoint); err != nil {
				return err
			}
			err := a.exportSpiceDB(c.Context(), target, f, replace)
			if errors.Is(err, context.Canceled) {
				return errors.New("interrupted; the same command with --replace continues the export")
			}
			return migrationError(err)
		},
	}
	f.declare(c)
	c.Flags().StringVar(&target.Endpoint, "target", "", "gRPC address of SpiceDB, as HOST:PORT")
	c.Flags().StringVar(&target.Token, "target-token", "", "its preshared key or token (or ZED_TOKEN)")
	c.Flags().BoolVar(&target.Insecure, "target-insecure", false, "connect to it in plain text, without TLS")
	c.Flags().StringVar(&target.CA, "target-ca", "", "PEM file of the authority that signed its certificate")
	c.Flags().StringVar(&target.Cert, "target-cert", "", "PEM file of a client certificate for it")
	c.Flags().StringVar(&target.Key, "target-key", "", "PEM file of that certificate's private key")
	c.Flags().BoolVar(&replace, "replace", false, "copy although SpiceDB has data: replaces its schema, and deletes the relationships that Pemba does not have")
	return c
}

func (a *app) exportSpiceDB(ctx context.Context, target access, f migrationFlags, replace bool) (err error) {
	target.Token = cmp.Or(target.Token, os.Getenv("ZED_TOKEN"))
	if err := target.check(); err != nil {
		return withTargetFlags(err)
	}
	conn, err := dialOne(target)
	if err != nil {
		return withTargetFlags(err)
	}
	defer func() { _ = conn.Close() }() // every write was answered
	if _, err := v1.NewSchemaServiceClient(conn).ReadSchema(ctx, &v1.ReadSchemaRequest{}); err != nil && status.Code(err) != codes.NotFound {
		return withTargetFlags(err)
	}
	reporter := a.migrationReporter()
	defer reporter.finish()
	return a.withClient(ctx, func(cl *client) error {
		source, err := spicedb.Server(ctx, "Pemba", cl.conn)
		if err != nil {
			return err
		}
		return a.moveSpiceDB(ctx, cl, &spicedb.Import{Source: source, Pemba: conn, Replace: replace, Back: true, BackTo: target.Endpoint}, f, reporter)
	})
}

// withTargetFlags makes the hints in an error of a connection name the flags for the target.
func withTargetFlags(err error) error {
	return &coded{code: exitCode(err), err: errors.New(strings.ReplaceAll(withSourceFlags(err).Error(), "--source", "--target"))}
}

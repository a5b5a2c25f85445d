package migratecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/querycmd"
	"github.com/pemba-authz/pemba/cmd/pemba/internal/schemacmd"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/migrate"
	"github.com/pemba-authz/pemba/internal/connector/migrate/spicedb"
	"github.com/pemba-authz/pemba/internal/connector/migrate/zedbackup"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// spiceDBFlags are the flags of pemba import spicedb.
type spiceDBFlags struct {
	migrationFlags
	source     cli.Access
	replace    bool
	quarantine bool
	schemaFile string
	schema     *schema.Schema // of schemaFile
	finish     bool
	count      uint64         // 0 without the flag
	staleness  *time.Duration // nil keeps the stored limit
}

// leastImportStaleness allows for the time of the copy being stored in whole seconds.
const leastImportStaleness = 3 * time.Second

var errCountWithoutBackup = cli.Usagef("--count applies only to a zed backup")

func importSpiceDBCommand(a *cli.App) *cobra.Command {
	var f spiceDBFlags
	var staleness time.Duration
	c := &cobra.Command{
		Use:   "spicedb {--source HOST:PORT | FILE | --finish}",
		Short: "Copy a running SpiceDB, a zed backup, or a validation file",
		Long: `Copies the schema and all relationships, with caveats and expirations, into an empty Pemba.
Then it compares every relationship and a sample of checks, and exits with 3 if any differ.
Before it writes, it lists what Pemba cannot store. Readers never see a partial change: while
one that is too large for a transaction is written, checks and lookups fail.

If it is interrupted, the same command continues. Once the copy is complete, the same command
only compares; --follow applies the changes since the copy, and --replace copies again.
At the cutover, --finish ends the migration.`,
		Example: "  ZED_TOKEN=KEY pemba import spicedb --source spicedb:50051 --follow\n  pemba import spicedb production.zedbackup",
		Args:    cli.RangeArgs(0, 1, "either FILE or --source"),
		RunE: func(c *cobra.Command, args []string) error {
			if f.finish {
				return finishSpiceDB(a, c, args)
			}
			if err := cmp.Or(f.check(c, args, "source", f.source.Endpoint), f.checkDiscard(f.replace)); err != nil {
				return err
			}
			if c.Flags().Changed("max-staleness") {
				if least := max(leastImportStaleness, 4*f.interval); !f.follow || (staleness != 0 && staleness < least) {
					return cli.Usagef("--max-staleness %v: requires --follow, and must be 0 or, with this --interval, at least %v", staleness, least)
				}
				f.staleness = &staleness
			}
			if f.count != 0 && len(args) == 0 {
				return errCountWithoutBackup
			}
			if f.schemaFile != "" {
				var err error
				if f.schema, _, err = schemacmd.SchemaFromFile(a, f.schemaFile); err != nil {
					return err
				}
			}
			reporter := newMigrationReporter(a)
			defer reporter.finish()
			if len(args) == 0 {
				return migrationError(importSpiceDBServer(c.Context(), a, f, reporter))
			}
			source, err := spiceDBFile(c.Context(), a, filepath.Clean(args[0]), f, reporter)
			if err == nil {
				err = importSpiceDB(c.Context(), a, source, f, reporter)
			}
			return migrationError(err)
		},
	}
	f.declare(c)
	f.declareDiscard(c)
	c.Flags().StringVar(&f.source.Endpoint, "source", "", "gRPC address of SpiceDB, as HOST:PORT")
	c.Flags().StringVar(&f.source.Token, "source-token", "", "preshared key or token for SpiceDB (or ZED_TOKEN)")
	c.Flags().BoolVar(&f.source.Insecure, "source-insecure", false, "connect to SpiceDB without TLS")
	c.Flags().StringVar(&f.source.CA, "source-ca", "", "PEM file of the CA that signed SpiceDB's certificate")
	c.Flags().StringVar(&f.source.Cert, "source-cert", "", "PEM file of the client certificate for SpiceDB")
	c.Flags().StringVar(&f.source.Key, "source-key", "", "PEM file of the private key for the client certificate")
	c.Flags().BoolVar(&f.replace, "replace", false, "copy even if Pemba has data: replaces its schema, and deletes the relationships that the source does not have")
	c.Flags().StringVar(&f.schemaFile, "schema", "", "use the schema of this file instead of the source's text")
	c.Flags().Uint64Var(&f.count, "count", 0, "number of relationships that a zed backup must have; required if the file may be truncated")
	c.Flags().BoolVar(&f.quarantine, "quarantine", false, "copy even if some relationships cannot be stored; checks that depend on them fail")
	c.Flags().DurationVar(&staleness, "max-staleness", 0, "with --follow, checks fail while the copy is older, even if the import has ended; 0 removes the limit (default: the stored limit, or 1h)")
	c.Flags().BoolVar(&f.finish, "finish", false, "end the migration: lifts --max-staleness, and stops every import with --follow")
	return c
}

func finishSpiceDB(a *cli.App, c *cobra.Command, args []string) error {
	others := []string{"source", "follow", "interval", "verify", "replace", "discard-through", "schema", "quarantine", "count", "max-staleness"}
	if len(args) > 0 || slices.ContainsFunc(others, c.Flags().Changed) {
		return cli.Usagef("--finish neither copies nor compares: give it without a source and the other flags of the import")
	}
	return a.WithNewClient(c.Context(), func(cl *cli.Client) error {
		source, err := spicedb.Finish(c.Context(), cl.Conn, newMigrationReporter(a))
		if err != nil {
			return migrationError(err)
		}
		return a.One([]string{"source"}, cli.Item{Text: "finished the migration from " + source, Cells: []string{source}, Value: map[string]string{"source": source}})
	})
}

func importSpiceDBServer(ctx context.Context, a *cli.App, f spiceDBFlags, reporter *migrationReporter) error {
	if strings.Contains(f.source.Endpoint, "/") {
		return cli.Usagef("--source %s: specify the gRPC address as HOST:PORT, not a URL", f.source.Endpoint)
	}
	f.source.Token = cmp.Or(f.source.Token, os.Getenv("ZED_TOKEN"))
	if err := f.source.Check(); err != nil {
		return withSourceFlags(err)
	}
	conn, err := cli.DialOne(f.source)
	if err != nil {
		return withSourceFlags(err)
	}
	source, err := spicedb.Server(ctx, f.source.Endpoint, conn)
	if err != nil {
		return errors.Join(withSourceFlags(err), conn.Close())
	}
	return errors.Join(importSpiceDB(ctx, a, source, f, reporter), conn.Close())
}

// withSourceFlags makes the hints in an error of a connection name the flags for the source.
func withSourceFlags(err error) error {
	flags := strings.NewReplacer("--token, PEMBA_TOKEN or a context", "--source-token or ZED_TOKEN",
		"--insecure", "--source-insecure", "--ca", "--source-ca", "--cert", "--source-cert", "--key", "--source-key")
	return &cli.CodedError{Code: cli.ExitCode(err), Err: errors.New(flags.Replace(err.Error()))}
}

// spiceDBFile reads a backup of zed or a validation file, whatever its name.
func spiceDBFile(ctx context.Context, a *cli.App, name string, f spiceDBFlags, reporter migrate.Reporter) (*spicedb.Source, error) {
	file, size, err := a.OpenInput(name)
	if err != nil {
		return nil, err
	}
	start, err := io.ReadAll(io.LimitReader(file, int64(len(zedbackup.Magic))))
	err = errors.Join(err, file.Close())
	switch {
	case err != nil:
		return nil, err
	case size < 0:
		return nil, cli.Usagef("%s is read more than once, so it must be a regular file", name)
	case string(start) == zedbackup.Magic:
		return spicedb.Backup(ctx, name, f.count, reporter)
	case f.count != 0:
		return nil, errCountWithoutBackup
	}
	return cli.UntilDone(ctx, func() (*spicedb.Source, error) { return validationSource(a, name, f.schema) })
}

func validationSource(a *cli.App, name string, instead *schema.Schema) (*spicedb.Source, error) {
	text, err := a.ReadInput(name)
	if err != nil {
		return nil, err
	}
	s := cli.NewValidationFile(name)
	s.AnyContext = true
	s.CompileSchema = func(file, text string) (*schema.Schema, error) {
		if instead != nil {
			return instead, nil
		}
		return cli.CompileSchema(file, spicedb.RepairSchema(text))
	}
	s.ReadValidation([]byte(text))
	if err := a.RefuseFile(s); err != nil {
		if yes, _ := cli.IsValidation(text); !yes {
			return nil, fmt.Errorf("%s is neither a zed backup nor a validation file: %w", name, err)
		}
		return nil, err
	}
	relationships := make([]*v1.Relationship, len(s.Relationships))
	for i, r := range s.Relationships {
		if relationships[i], err = cli.WireRelationship(r); err != nil {
			return nil, err
		}
	}
	source := spicedb.List(name, selfContained(s.Schema), relationships)
	for _, c := range s.Claims {
		check := &v1.CheckPermissionRequest{Resource: relproto.Object(c.Resource), Permission: c.Permission, Subject: relproto.Subject(c.Subject)}
		if check.Context, err = cli.StructOf(c.Context); err != nil {
			return nil, err
		}
		source.Assertions = append(source.Assertions, spicedb.Assertion{Check: check, Want: validationfile.Word(c.Want)})
	}
	return source, nil
}

// selfContained returns the text of a schema, with its imports expanded.
func selfContained(s *schema.Schema) string {
	if cli.HasImports(s.Source()) {
		return s.Canonical()
	}
	return s.Source()
}

func importSpiceDB(ctx context.Context, a *cli.App, source *spicedb.Source, f spiceDBFlags, reporter *migrationReporter) error {
	return a.WithNewClient(ctx, func(cl *cli.Client) error {
		m := &spicedb.Import{Source: source, Pemba: cl.Conn, Replace: f.replace, Quarantine: f.quarantine, MaxStaleness: f.staleness}
		m.DiscardThrough = f.discardThrough
		if f.schema != nil {
			m.Schema = selfContained(f.schema)
		}
		err := moveSpiceDB(ctx, a, cl, m, f.migrationFlags, reporter)
		if limit := m.Limit(); limit > 0 {
			reporter.Note("warning: checks fail once the copy is older than %v (--max-staleness); at the cutover, run `pemba import spicedb --finish`", limit)
		}
		if err != nil || !f.follow {
			return err
		}
		// Ctrl-C is the normal end of a follower, also in the middle of a copy.
		return a.CheckSuspensions(ctx, cl, "", func(s *pembav1.Suspension) bool {
			return s.GetStoreId() == "" && s.GetCause() == pembav1.Suspension_CAUSE_IMPORT
		})
	})
}

// moveSpiceDB copies, verifies and follows, in either direction.
func moveSpiceDB(ctx context.Context, a *cli.App, cl *cli.Client, m *spicedb.Import, f migrationFlags, reporter *migrationReporter) error {
	m.Reporter = reporter
	m.Forever = f.follow
	m.Explain = func(ctx context.Context, q *v1.CheckPermissionRequest) string {
		return querycmd.ExplanationText(querycmd.Explain(ctx, cl, querycmd.Question{Resource: cli.ObjectOf(q.Resource), Permission: q.Permission, Subject: cli.SubjectOf(q.Subject)}, "", q.Context))
	}
	complete, err := m.Begin(ctx)
	if err == nil && (!complete || !f.follow) {
		err = copySpiceDB(ctx, a, m, complete, f.verify, reporter)
	}
	switch {
	case errors.Is(err, spicedb.ErrObstacles):
		return &cli.CodedError{Code: cli.ExitRefused, Err: err}
	case err != nil:
		return err
	case f.follow:
		return followed(ctx, m.Follow(ctx, f.interval))
	case m.Quarantined() > 0:
		return cli.ErrNegative
	}
	return nil
}

// spiceDBJSON is what pemba import spicedb answers with.
type spiceDBJSON struct {
	Written       int              `json:"written"`
	Deleted       int              `json:"deleted"`
	Relationships int              `json:"relationships,omitempty"` // in Pemba, as the verification counts them
	Quarantined   int              `json:"quarantined,omitempty"`
	Verification  *migrate.Verdict `json:"verification,omitempty"`
}

// copySpiceDB copies unless the copy is complete, verifies, and prints the result.
func copySpiceDB(ctx context.Context, a *cli.App, m *spicedb.Import, complete bool, checks int, reporter *migrationReporter) (err error) {
	var done spiceDBJSON
	text := "imported before, so nothing is written; --replace copies again"
	if !complete {
		if done.Written, done.Deleted, err = m.Copy(ctx); err != nil {
			return fmt.Errorf("the copy is not complete: %w", err)
		}
		text = fmt.Sprintf("%s written, %d deleted", humanize.Count(done.Written, "relationship"), done.Deleted)
		reporter.finish()
	}
	if checks > 0 {
		if done.Verification, done.Relationships, err = m.Verify(ctx, checks); err != nil {
			return fmt.Errorf("the copy is complete, but not verified: %w", err)
		}
		reporter.finish()
	}
	verdict := verdictText(done.Verification, humanize.Count(done.Relationships, "relationship"))
	cell := verdictCell(done.Verification)
	done.Quarantined = m.Quarantined()
	if done.Quarantined > 0 {
		verdict = strings.NewReplacer("verified:", "otherwise equal:", "the source had no answer", "one side had no answer").Replace(verdict)
		verdict = fmt.Sprintf("INCOMPLETE: %s quarantined; %s", humanize.Count(done.Quarantined, "relationship"), verdict)
		cell = "different"
	}
	if m.Back {
		verdict = strings.NewReplacer(" only in Pemba", " only in SpiceDB", ", Pemba says ", ", SpiceDB says ").Replace(verdict)
	}
	err = a.One([]string{"written", "deleted", "verification"}, cli.Item{
		Text:  text + "\n" + verdict,
		Cells: []string{fmt.Sprint(done.Written), fmt.Sprint(done.Deleted), cell},
		Value: done,
	})
	if err == nil && checks > 0 && !done.Verification.Same() {
		return cli.ErrNegative
	}
	return err
}

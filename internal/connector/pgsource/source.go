// Package pgsource keeps relationships equal to views of an application's PostgreSQL tables.
//
// Setup (setup.go) stores the rules of a file (rules.go). Binding a rule (bind.go) creates its view,
// proves which of its relationships a changed row can affect (keys.go) or else takes that from the file
// (keys_declared.go), and installs triggers that mark these keys (triggers.go). In each round the follower
// (follow.go) reads the views at the marked keys in one snapshot (round.go), and replaces what Pemba
// stores there (apply.go). That is the main schema, or an OpenFGA store (store.go). A dry run
// (dryrun.go) makes the same comparison without any of these objects.
//
// # Invariants
//
//   - A trigger does not fail. If it cannot compute a row's keys, it marks the table's whole rules.
//   - Pemba's position is the snapshot of the last complete round, and only it confirms tokens. A
//     round completes only if every rule's objects have, in that snapshot, the fingerprint with
//     which the rule was bound (catalog.go).
//   - A new fingerprint commits together with a mark for the whole rule. Triggers change under a
//     lock that excludes writers, so a later commit has marks from the new ones.
//   - Every difference between Pemba and a bound view is covered by a mark that the position does
//     not see, unless Source.unmarked returns a reason to compare everything. Marks are deleted only
//     when the position sees them or such a reason is recorded, so any step may be interrupted.
//     This assumes that declared keys are correct, which the periodic comparison checks (audit.go).
//   - While a round is slow or blocked, only changes that cannot grant are written (revoke.go). Their
//     marks remain, and a round with an older snapshot does not overwrite them.
//   - After a round, no bad row grants access or lifts a ban (bad_rows_decision.go).
//   - Every write to Pemba is conditional on the version of the source's document, which names the
//     database (identity.go) and its last round (clone.go).
//   - A database serves one cluster. The commands of another change nothing in it (cluster.go).
package pgsource

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/migrate"
	"github.com/pemba-authz/pemba/internal/connector/pgwriter"
	"github.com/pemba-authz/pemba/internal/connector/served"
)

// Source connects one database to Pemba. It is not safe for concurrent use.
type Source struct {
	Name             string // must pass sourcestate.CheckName, which makes it safe in SQL
	URL              string
	Client           *cli.Client
	Reporter         migrate.Reporter
	Replace          bool          // accept a database with another id
	AllowPublication bool          // create tables that a publication includes
	ExpectDeletes    bool          // set up a rule whose first round deletes most of its relationships
	Patience         time.Duration // replaces defaultPatience

	Choices   Drops // of this setup
	AllowGain bool  // its deletes may lift a ban

	watchdog *time.Timer
	stalls   int // since the last complete round

	served   served.Claim
	db       *pgwriter.Conn
	id       string
	database Identity
	server   server
	nonces   [2]string // of the last two rounds
	stamped  int64     // the number of the last round
	installation
	rulesJSON string

	doc     Document
	version uint64 // of doc; 0 if it does not exist

	schemaText, schemaHash string
	scopeChecked           time.Time
	usage

	storeID string       // "" for the main schema
	models  *storeModels // of that store
}

func (s *Source) namespace() string { return "pemba_" + s.Name }

// sql formats a statement, with @ in the format standing for the source's schema.
func (s *Source) sql(format string, args ...any) string {
	return fmt.Sprintf(strings.ReplaceAll(format, "@", s.namespace()), args...)
}

func (s *Source) view(r *rule) string { return s.sql("@.rule_%d", r.Number) }

// from returns the item of a FROM clause that has a rule's rows.
func (s *Source) from(r *rule) string {
	if r.parsed != nil {
		return "(" + r.Query + "\n) rule"
	}
	return s.view(r)
}

func (s *Source) views(rules []*rule) (names []string) {
	for _, r := range rules {
		names = append(names, s.view(r))
	}
	return names
}

func identifier(name string) string { return pgx.Identifier{name}.Sanitize() }

// literal quotes text for any value of standard_conforming_strings, for dollar quotes, and for
// tools that replace placeholders.
func literal(text string) string {
	return "E'" + strings.NewReplacer(`\`, `\\`, `'`, `''`, `$`, `\x24`, `?`, `\x3f`, `%`, `\x25`).Replace(text) + "'"
}

func (s *Source) connect(ctx context.Context) (err error) {
	if s.db, err = pgwriter.Connect(ctx, s.URL, s.namespace(), "pemba source"); err != nil {
		return fmt.Errorf("connecting to the primary database: %w", err)
	}
	return nil
}

func (s *Source) disconnect() {
	if s.db != nil {
		_ = s.db.Close() // every transaction has ended
		s.db = nil
	}
}

// connected runs f with a new connection.
func (s *Source) connected(ctx context.Context, f func() error) error {
	if err := s.connect(ctx); err != nil {
		return err
	}
	defer s.disconnect()
	return f()
}

var errNoSource = errors.New("this database has no source")

// load reads what setup stored.
func (s *Source) load(ctx context.Context) error {
	err := s.query(ctx, s.sql("SELECT id, rules, round, ltrim(nonce, %[1]s), ltrim(base, %[1]s) FROM @.state", literal(discontinued)),
		&s.id, &s.rulesJSON, &s.stamped, &s.nonces[0], &s.nonces[1])
	if pgwriter.Code(err) == undefinedTable || errors.Is(err, pgx.ErrNoRows) {
		return cli.Refusedf("%w %s: check --url, or run pemba source setup", errNoSource, s.Name)
	}
	if pgwriter.Code(err) == notPermitted {
		return fmt.Errorf("%w; connect as the role that ran pemba source setup", err)
	}
	if err != nil {
		return err
	}
	s.installation, err = parseInstallation(s.rulesJSON)
	return err
}

// SQLSTATE codes.
const (
	undefinedTable   = "42P01"
	lockNotAvailable = "55P03"
	deadlockDetected = "40P01"
	notPermitted     = "42501"
)

// undefinedNames are the codes for a missing table, column, function, type, schema or enum label.
var undefinedNames = []string{undefinedTable, "42703", "42883", "42704", "3F000", "22P02"}

// Package pgsource keeps relationships equal to views of an application's PostgreSQL tables.
//
// Setup (setup.go) turns a rules file (rules.go) into views, and into triggers that mark
// the keys of changed rows. In each round the follower (follow.go) reads the views at the
// marked keys in one snapshot (round.go), and replaces what Pemba stores there (apply.go).
// Marks are deleted only after Pemba has recorded their round, so any step may be interrupted.
package pgsource

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/cmd/pemba/migrate"
	"github.com/pemba-authz/pemba/internal/effect"
	"github.com/pemba-authz/pemba/internal/pgwriter"
	"github.com/pemba-authz/pemba/schema"
)

// Source connects one database to Pemba. It is not safe for concurrent use.
type Source struct {
	Name     string // must pass sourcestate.CheckName, which makes it safe in SQL
	URL      string
	Client   *cli.Client
	Reporter migrate.Reporter
	Replace  bool          // accept a database with another id
	Patience time.Duration // replaces defaultPatience

	watchdog *time.Timer
	stalls   int // since the last complete round

	db        *pgwriter.Conn
	id        string
	rules     []*rule
	rulesJSON string

	doc     Document
	version uint64 // of doc; 0 if it does not exist

	schemaText, schemaHash string
	schema                 *schema.Schema
	scopeChecked           time.Time
	excluding              map[effect.Kind]bool
}

func (s *Source) namespace() string { return "pemba_" + s.Name }

// sql formats a statement, with @ in the format standing for the source's schema.
func (s *Source) sql(format string, args ...any) string {
	return fmt.Sprintf(strings.ReplaceAll(format, "@", s.namespace()), args...)
}

func (s *Source) view(r *rule) string { return s.sql("@.rule_%d", r.Number) }

func (s *Source) views() (names []string) {
	for _, r := range s.rules {
		names = append(names, s.view(r))
	}
	return names
}

func identifier(name string) string { return pgx.Identifier{name}.Sanitize() }

// literal quotes text for any value of standard_conforming_strings.
func literal(text string) string {
	return "E'" + strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(text) + "'"
}

// connected runs f with a new connection.
func (s *Source) connected(ctx context.Context, f func() error) (err error) {
	if s.db, err = pgwriter.Connect(ctx, s.URL, s.namespace(), "pemba source"); err != nil {
		return fmt.Errorf("connecting to the primary database: %w", err)
	}
	defer func() { _ = s.db.Close() }() // the result of f is final
	return f()
}

// load reads what setup stored.
func (s *Source) load(ctx context.Context) error {
	err := s.query(ctx, s.sql("SELECT id, rules FROM @.state"), &s.id, &s.rulesJSON)
	if pgwriter.Code(err) == undefinedTable {
		return cli.Refusedf("this database has no source %s: check --url, or run pemba source setup", s.Name)
	}
	if pgwriter.Code(err) == notPermitted {
		return fmt.Errorf("%w; connect as the role that ran pemba source setup", err)
	}
	if err != nil {
		return err
	}
	s.rules = nil
	return json.Unmarshal([]byte(s.rulesJSON), &s.rules)
}

// SQLSTATE codes.
const (
	undefinedTable   = "42P01"
	lockNotAvailable = "55P03"
	deadlockDetected = "40P01"
	notPermitted     = "42501"
)

package pgsource

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/cmd/pemba/migrate"
	"github.com/pemba-authz/pemba/internal/pgwriter"
)

const lockAttempts = 20

var errDryRun = errors.New("dry run")

// installer executes and records the statements of a setup.
type installer struct {
	*Source
	tx       pgx.Tx
	script   []string
	warnings []string
	tables   []*table
}

// Setup installs or replaces the rules, claims their relationships, and returns its SQL.
// A dry run rolls back and claims nothing.
func (s *Source) Setup(ctx context.Context, rules *Rules, dryRun bool) (script string, err error) {
	s.rules = rules.rules
	if err := s.readSchema(ctx); err != nil {
		return "", err
	}
	var in *installer
	install := func() error {
		return s.alter(ctx, func(tx pgx.Tx) error {
			in = &installer{Source: s, tx: tx}
			if err := in.addViews(ctx); err != nil {
				return err
			}
			if err := in.addTriggers(ctx); err != nil || dryRun {
				return cmp.Or(err, errDryRun)
			}
			_, err := tx.Exec(ctx, s.sql("UPDATE @.state SET id = $1"), s.id)
			return err
		})
	}
	if dryRun {
		err = install()
	} else {
		err = s.withClaim(ctx, install)
	}
	if err != nil {
		return "", err
	}
	for _, w := range in.warnings {
		s.Reporter.Note("%s", w)
	}
	return strings.Join(in.script, ";\n") + ";", nil
}

// withClaim validates the rules and claims their relationships before install, so that the
// application's tables are never locked during a call to Pemba. A failure undoes the claim.
func (s *Source) withClaim(ctx context.Context, install func() error) error {
	err := s.alter(ctx, func(tx pgx.Tx) error {
		if err := (&installer{Source: s, tx: tx}).addViews(ctx); err != nil {
			return err
		}
		return cmp.Or(tx.QueryRow(ctx, s.sql("SELECT id FROM @.state")).Scan(&s.id), errDryRun)
	})
	if err == nil {
		_, err = s.readDocument(ctx)
	}
	if err != nil {
		return err
	}
	before := s.doc
	if err := s.claim(ctx); err != nil {
		return s.locate(err)
	}
	failed := install()
	if failed == nil {
		return s.claim(ctx) // a follower may have claimed the former rules meanwhile
	}
	if ctx = context.WithoutCancel(ctx); before.ID == "" {
		err = s.Release(ctx)
	} else {
		s.id = before.ID
		err = s.own(ctx, before.Owns)
	}
	if err != nil {
		return fmt.Errorf("%w; the relationships remain claimed until setup succeeds: %w", failed, err)
	}
	return failed
}

// locate adds the place of the rule that the server's refusal names.
func (s *Source) locate(err error) error {
	for _, r := range s.rules {
		if err != nil && (strings.Contains(err.Error(), r.Gives.String()) || strings.Contains(err.Error(), `"`+r.Gives.Type+`"`)) {
			return fmt.Errorf("%s: %w", r.place, err)
		}
	}
	return err
}

// alter runs DDL in a transaction, again if a lock is not available.
func (s *Source) alter(ctx context.Context, f func(pgx.Tx) error) error {
	return s.connected(ctx, func() error {
		for attempt := 1; ; attempt++ {
			err := s.db.Read(ctx, f)
			switch code := pgwriter.Code(err); {
			case errors.Is(err, errDryRun):
				return nil
			case code == notPermitted:
				return fmt.Errorf("%w; the role must own the tables, be exempt from their row security, and own the schema %s or have CREATE on the database", err, s.namespace())
			case code != lockNotAvailable && code != deadlockDetected:
				return err
			case attempt == lockAttempts:
				return fmt.Errorf("%w; the database is unchanged: try again when long transactions have ended", err)
			case attempt == 1:
				s.Reporter.Note("waiting for transactions that use the tables")
			}
			if err := migrate.Pause(ctx, time.Second); err != nil {
				return err
			}
		}
	})
}

// exec uses the extended protocol, which refuses a second statement in a rule's query.
func (in *installer) exec(ctx context.Context, statements ...string) error {
	for _, statement := range statements {
		if _, err := in.tx.Conn().PgConn().ExecParams(ctx, statement, nil, nil, nil, nil).Close(); err != nil {
			return err
		}
	}
	in.script = append(in.script, statements...)
	return nil
}

// addViews does the part of a setup that does not block the application.
func (in *installer) addViews(ctx context.Context) error {
	var version int
	if err := in.tx.QueryRow(ctx, "SELECT current_setting('server_version_num')::int / 10000").Scan(&version); err != nil {
		return err
	}
	if version < 14 {
		return fmt.Errorf("the server is PostgreSQL %d; sources need 14 or newer", version)
	}
	if err := in.exec(ctx, append([]string{shortLocks, in.dropViewsSQL(), in.dropFunctionsSQL("find")}, in.baseSQL()...)...); err != nil {
		return err
	}
	for _, r := range in.rules {
		if err := in.addRule(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

func (in *installer) addTriggers(ctx context.Context) error {
	if err := in.exec(ctx, in.lockSQL(in.tables), in.dropFunctionsSQL("mark|key")); err != nil {
		return err
	}
	for i, t := range in.tables {
		if err := in.exec(ctx, in.triggerSQL(i+1, t)...); err != nil {
			return fmt.Errorf("%s: %w", t.entries[0].place, err)
		}
	}
	if _, _, err := in.fingerprint(ctx, in.tx); err != nil {
		return err
	}
	stored, err := json.Marshal(in.rules)
	if err != nil {
		return err
	}
	return in.exec(ctx, in.sql("UPDATE @.state SET rules = %s", literal(string(stored))))
}

func (in *installer) addRule(ctx context.Context, r *rule) error {
	reads, err := in.addView(ctx, r)
	if err != nil {
		return fmt.Errorf("%s: %w", r.place, err)
	}
	listed := map[uint32]bool{}
	for _, e := range r.Entries {
		var oid uint32
		err := in.tx.QueryRow(ctx, "SELECT $1::text::regclass::oid", e.table).Scan(&oid)
		if i := slices.IndexFunc(reads, func(d dependency) bool { return d.OID == oid }); i >= 0 {
			err = in.addEntry(ctx, r, e, reads[i])
		} else if err == nil {
			err = fmt.Errorf("%s is not a table that the query reads; for a view, list its tables", e.table)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", e.place, err)
		}
		listed[oid] = true
	}
	for _, d := range reads {
		if !listed[d.OID] {
			return fmt.Errorf("%s: the query reads %s, which needs an entry in tables", r.place, d.Name)
		}
	}
	return nil
}

// Remove drops everything that setup created, and then releases the relationships.
func (s *Source) Remove(ctx context.Context) error {
	if _, err := s.readDocument(ctx); err != nil {
		return err
	}
	if err := s.connected(ctx, func() error { return s.load(ctx) }); pgwriter.Code(err) == notPermitted || err != nil && s.version == 0 {
		return err // releasing would leave the triggers behind, or there is nothing to release
	} else if err != nil {
		return fmt.Errorf("%w; --release-only releases the relationships without the database", err)
	}
	if s.version != 0 && s.doc.ID != s.id {
		s.Reporter.Note("Pemba follows another database as %s, which keeps its relationships", s.Name)
	}
	err := s.alter(ctx, func(tx pgx.Tx) error {
		return (&installer{Source: s, tx: tx}).exec(ctx, slices.Concat([]string{shortLocks}, s.downSQL(), []string{s.removeSQL()})...)
	})
	if err != nil || s.doc.ID != s.id {
		return err
	}
	if err := s.Release(ctx); err != nil {
		return fmt.Errorf("the triggers are removed, but the source still owns its relationships; repeat with --release-only: %w", err)
	}
	return nil
}

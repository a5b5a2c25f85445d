package pgsource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/internal/connector/pgwriter"
	"github.com/pemba-authz/pemba/internal/lib/retry"
)

const lockAttempts = 20

var errDryRun = errors.New("dry run")

// installer executes and records the statements of a setup.
type installer struct {
	*Source
	tx       pgx.Tx
	script   []string
	warnings []string

	former []*rule // that this setup replaces
}

// Setup installs or replaces the rules, claims their relationships, and returns its SQL.
// With rollBack, it changes and claims nothing.
func (s *Source) Setup(ctx context.Context, rules *Rules, rollBack bool) (script string, err error) {
	var newID bool
	err = s.connected(ctx, func() (err error) {
		newID, err = s.checkTarget(ctx, rollBack)
		return err
	})
	if err != nil {
		return "", err
	}
	s.installation = installation{Rules: rules.rules, Format: currentFormat, Store: rules.store}
	s.Drops = s.Choices
	if err := s.readSchema(ctx); err != nil {
		return "", err
	}
	if err := s.tryChoices(ctx, rollBack); err != nil {
		return "", err
	}
	if err := s.tryRules(ctx, rules, rollBack); err != nil {
		return "", err
	}
	var in *installer
	install := func() error {
		return s.alter(ctx, func(tx pgx.Tx) error {
			in = &installer{Source: s, tx: tx}
			if err := in.addViews(ctx); err != nil {
				return err
			}
			if err := in.addTriggers(ctx); err != nil || rollBack {
				return cmp.Or(err, errDryRun)
			}
			_, err := tx.Exec(ctx, s.sql("UPDATE @.state SET id = $1, %s", followedHere), s.id)
			return err
		})
	}
	if rollBack {
		err = install()
	} else {
		err = s.withClaim(ctx, newID, install)
	}
	if err != nil {
		return "", err
	}
	for _, w := range in.warnings {
		s.Reporter.Note("%s", w)
	}
	return strings.Join(in.script, ";\n") + ";", nil
}

// checkTarget refuses a physical clone. With Replace it needs a new id, which displaces the original.
func (s *Source) checkTarget(ctx context.Context, rollBack bool) (newID bool, _ error) {
	if err := s.identify(ctx); err != nil && pgwriter.Code(err) != notPermitted {
		return false, err
	}
	if err := s.checkVersion(); err != nil {
		return false, err
	}
	if rollBack || s.load(ctx) != nil { // setup itself reports a failure to load
		return false, nil
	}
	if err := s.checkCluster(ctx); err != nil {
		return false, err
	}
	if err := s.loadBoth(ctx); err != nil || s.doc.ID != s.id {
		return false, err
	}
	switch {
	case s.Replace:
		return s.isMovedCopy() || !s.hasLastRound(), nil
	case s.isMovedCopy():
		return false, s.errMoved()
	case !s.hasLastRound() && s.doc.Lag(time.Now()) < time.Minute:
		return false, s.errCopy()
	}
	return false, nil
}

// checkVersion passes if the role was not permitted to identify the database. It also passes 14, which
// the driver no longer supports, so that an existing source can still change its rules.
func (s *Source) checkVersion() error {
	if v := s.database.Version; v != 0 && v < 14 {
		return fmt.Errorf("the server is PostgreSQL %d; sources need 15 or newer", v)
	}
	return nil
}

// withClaim validates the rules and claims their relationships before install, so that the
// application's tables are never locked during a call to Pemba. A failure undoes the claim.
func (s *Source) withClaim(ctx context.Context, newID bool, install func() error) error {
	err := s.alter(ctx, func(tx pgx.Tx) error {
		if err := (&installer{Source: s, tx: tx}).addViews(ctx); err != nil {
			return err
		}
		return cmp.Or(tx.QueryRow(ctx, s.sql("SELECT CASE WHEN %t THEN gen_random_uuid()::text ELSE id END FROM @.state", newID)).Scan(&s.id), errDryRun)
	})
	if err == nil {
		_, err = s.readDocument(ctx)
	}
	if err != nil {
		return err
	}
	before := s.doc
	dropped := s.dropped() // they stay owned while their rules may run
	if err := s.own(ctx, append(s.given(), dropped...)); err != nil {
		return s.locate(err)
	}
	failed := install()
	if failed == nil {
		if err := s.deleteDropped(ctx, dropped); err != nil {
			return err
		}
		return s.claim(ctx) // a follower may have claimed the former rules meanwhile
	}
	ctx = context.WithoutCancel(ctx)
	if before.ID == "" {
		err = s.Release(ctx)
	} else {
		s.id = before.ID
		s.database = before.Database
		err = s.own(ctx, before.Owns)
	}
	if err != nil {
		return fmt.Errorf("%w; the relationships remain claimed until setup succeeds: %w", failed, err)
	}
	return failed
}

// locate adds the place of the rule that the server's refusal names.
func (s *Source) locate(err error) error {
	for _, r := range s.Rules {
		if err != nil && (strings.Contains(err.Error(), r.Gives.String()) || strings.Contains(err.Error(), `"`+r.Gives.Type+`"`)) {
			return fmt.Errorf("%s: %w", r.written.place, err)
		}
	}
	return err
}

// alter runs DDL in a transaction, again if a lock is not available.
func (s *Source) alter(ctx context.Context, f func(pgx.Tx) error) error {
	return s.connected(ctx, func() error {
		loop := retry.Loop{MaxAttempts: lockAttempts, Retryable: func(err error) bool {
			return pgwriter.Code(err) == lockNotAvailable || pgwriter.Code(err) == deadlockDetected
		}}
		loop.Wait = func(ctx context.Context, _ time.Duration) error {
			if loop.Failures() == 1 {
				s.Reporter.Note("waiting for transactions that use the tables")
			}
			return retry.Sleep(ctx, time.Second)
		}
		switch err := loop.Run(ctx, func() error {
			return s.db.Read(ctx, func(tx pgx.Tx) error {
				if _, err := tx.Exec(ctx, shortLocks+"; SET LOCAL jit = off"); err != nil {
					return err
				}
				return f(tx)
			})
		}); {
		case errors.Is(err, errDryRun):
			return nil
		case pgwriter.Code(err) == notPermitted:
			return fmt.Errorf("%w; the role must own the tables, be exempt from their row security, and own the schema %s or have CREATE on the database", err, s.namespace())
		case loop.Retryable(err):
			return fmt.Errorf("%w; the database is unchanged: try again when long transactions have ended", err)
		default:
			return err
		}
	})
}

// exec uses the extended protocol, which refuses a second statement in a rule's query.
func (in *installer) exec(ctx context.Context, statements ...string) error {
	for _, statement := range statements {
		if _, err := in.tx.Conn().PgConn().ExecParams(ctx, statement, nil, nil, nil, nil).Close(); err != nil {
			return err
		}
		if strings.ContainsAny(statement, "?%") { // from a rule
			statement = "DO $$ BEGIN EXECUTE " + literal(statement) + "; END $$"
		}
		in.script = append(in.script, statement)
	}
	return nil
}

// addViews does the part of a setup that does not block the application.
func (in *installer) addViews(ctx context.Context) error {
	if err := in.tx.QueryRow(ctx, "SHOW search_path").Scan(&in.Path); err != nil {
		return err
	}
	if err := in.exec(ctx, append([]string{in.dropViewsSQL(), in.tablesSQL()}, in.functionsSQL()...)...); err != nil {
		return err
	}
	if err := in.acceptFormerRules(ctx); err != nil {
		return err
	}
	for _, r := range in.Rules {
		if err := in.addRule(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// addTriggers replaces all triggers, so that its script does not depend on the database's.
func (in *installer) addTriggers(ctx context.Context) error {
	tables := tablesOf(in.Rules)
	names := slices.Sorted(maps.Keys(tables))
	if _, err := in.tx.Exec(ctx, in.lockSQL(in.triggeredTables(), names, "'0'")); err != nil {
		return err
	}
	in.script = append(in.script, in.lockSQL(in.triggeredTables(), names, scriptPatience))
	statements := []string{in.dropFunctionsSQL("mark|key|find"), in.marksKeySQL()}
	for i, name := range names {
		create, _ := in.triggerSQL(i+1, tables[name])
		statements = append(statements, create...)
	}
	if err := in.store(ctx, append(statements, in.discontinueSQL()+" WHERE starts_with(rules, '[') OR NOT "+followedHere)...); err != nil {
		return err
	}
	found, err := in.inspect(ctx, in.tx, in.Rules)
	for _, x := range found {
		err = cmp.Or(err, x.problem)
	}
	return err
}

// Remove drops everything that setup created, and then releases the relationships, unless
// Pemba follows another database.
func (s *Source) Remove(ctx context.Context) error {
	err := s.connected(ctx, func() error {
		if cmp.Or(s.identify(ctx), s.load(ctx)) == nil {
			if err := s.checkCluster(ctx); err != nil {
				return err
			}
		}
		return cmp.Or(s.identify(ctx), s.loadBoth(ctx))
	})
	if pgwriter.Code(err) == notPermitted {
		return err // releasing would leave the triggers behind
	} else if err != nil && (!errors.Is(err, errNoSource) || s.database.Table == 0) { // a dump of the schema has no row
		return fmt.Errorf("%w; --release-only releases the relationships without the database", err)
	}
	err = s.alter(ctx, func(tx pgx.Tx) error {
		return (&installer{Source: s, tx: tx}).exec(ctx, s.dropViewsSQL(), s.lockSQL(s.triggeredTables(), nil, "'0'"), s.dropFunctionsSQL("mark|key|find"), s.removeSQL())
	})
	if err != nil || s.version == 0 {
		return err
	} else if s.isMovedCopy() || !s.isFollowed() || !s.hasLastRound() {
		s.Reporter.Note("Pemba follows another database as %s, which keeps its relationships; if that database is gone, repeat with --release-only", s.Name)
		return nil
	}
	if err := s.Release(ctx); err != nil {
		return fmt.Errorf("the triggers are removed, but the source still owns its relationships; repeat with --release-only: %w", err)
	}
	return nil
}

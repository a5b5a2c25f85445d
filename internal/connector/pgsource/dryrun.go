package pgsource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/pgwriter"
)

// DryRun compares the queries of rules with Pemba, as the first round after their setup would. It
// fails where it can tell that setup would. It needs only SELECT on the tables, and reads them in a
// read-only transaction. With keepAll, the report has every finding. The caller must close it.
func (s *Source) DryRun(ctx context.Context, rules *Rules, keepAll bool) (*Report, error) {
	report, err := s.dryRun(ctx, rules, keepAll, nil)
	if err != nil {
		return nil, err
	}
	err = s.checkChoices(ctx)
	if errors.Is(err, errDropped) { // the preview of the other rules is still wanted
		report.Blocked = append(report.Blocked, err.Error())
	} else if err != nil {
		report.Close()
		return nil, err
	}
	return report, nil
}

// dryRun checks all rules. If isNew is set, it compares only those that it selects.
func (s *Source) dryRun(ctx context.Context, rules *Rules, keepAll bool, isNew func(*rule) bool) (*Report, error) {
	s.installation = installation{Rules: rules.rules, Store: rules.store}
	if _, err := s.readDocument(ctx); err != nil {
		return nil, err
	}
	if err := s.readSchema(ctx); err != nil {
		return nil, err
	}
	if err := s.checkClaim(ctx); err != nil {
		return nil, err
	}
	rd := &round{rules: s.Rules, all: true}
	defer rd.rows.close()
	report := s.newReport(rd)
	if err := s.readQueries(ctx, rd, isNew); pgwriter.Code(err) == notPermitted {
		return nil, fmt.Errorf("%w; the role must have SELECT on the tables, and be exempt from their row security", err)
	} else if err != nil {
		return nil, err
	}
	if keepAll {
		report.all = &spool{}
	}
	report.begin(rd)
	stored, err := s.compare(ctx, "", rd, func(d difference) {
		omitsBadRow := d.bad != nil && d.wanted == nil // that is a finding already
		if !omitsBadRow && !rd.explains(d) {
			report.add(s.finding(d))
		}
	})
	if err != nil {
		report.Close()
		return nil, err
	}
	for i, r := range rd.rules {
		if err := rd.checkSafe(r); err != nil {
			report.Blocked = append(report.Blocked, err.Error())
		}
		if err := rd.checkAdoption(r); err != nil && !slices.Contains(s.doc.Queries, r.digest()) {
			report.Blocked = append(report.Blocked, err.Error())
		}
		if err := s.checkAdoptedBans(report.Rules[i]); err != nil {
			report.Blocked = append(report.Blocked, err.Error())
		}
		if n := report.Rules[i].Surplus; deletesMost(n, stored[r.Gives]) && !s.ExpectDeletes {
			report.Blocked = append(report.Blocked, fmt.Sprintf("the round would delete %d of %d relationships %s; if that is intended, "+
				"pass --allow-deletes to setup, and then run pemba source follow %s --once --allow-deletes", n, stored[r.Gives], r.Gives, s.Name))
		}
	}
	return report, nil
}

// checkClaim anticipates the server's refusals that follow from the documents of sources.
func (s *Source) checkClaim(ctx context.Context) error {
	if s.version != 0 && s.doc.Store != s.storeID {
		return cli.Refusedf("the source %s cannot change its store; remove it first", s.Name)
	}
	others, err := List(ctx, s.Client)
	if err != nil && !cli.IsCode(err, codes.PermissionDenied) { // a scope may name only this source's document
		return err
	}
	delete(others, s.Name)
	for _, name := range slices.Sorted(maps.Keys(others)) {
		for _, r := range s.Rules {
			if other := others[name]; other.Store == s.storeID && slices.Contains(other.Owns, r.Gives) {
				return cli.Refusedf("%s: %s is already owned by source %q", r.written.place, r.Gives, name)
			}
		}
	}
	return nil
}

// readQueries checks the database and the rules, and reads their rows in one snapshot.
func (s *Source) readQueries(ctx context.Context, rd *round, isNew func(*rule) bool) (err error) {
	parser := &queryParser{}
	s.db, err = pgwriter.ConnectReader(ctx, s.URL, s.namespace(), "pemba source", parser.notice)
	if err != nil {
		return fmt.Errorf("connecting to the database: %w", err)
	}
	defer s.disconnect()
	if err := s.checkDatabase(ctx); err != nil {
		return err
	}
	// The source may not exist yet, or the role may be unable to read it.
	err = s.query(ctx, s.sql("SELECT coalesce(rules::json->>'time_zone', '') FROM @.state"), &s.Zone)
	if transient(err) {
		return err
	}
	return s.watched(ctx, "PostgreSQL", func(ctx context.Context) error {
		return s.db.Snapshot(ctx, "SET TRANSACTION READ ONLY; "+rowSettings+s.zoneSetting(), func(tx pgx.Tx) error {
			parser.installer = &installer{Source: s, tx: tx}
			for _, r := range rd.rules {
				s.allow(1)
				if err := parser.checkRule(ctx, r); err != nil {
					return err
				}
			}
			if isNew != nil { // only now does a short rule have its query
				rd.rules = slices.DeleteFunc(slices.Clone(rd.rules), func(r *rule) bool { return !isNew(r) })
			}
			for _, w := range parser.warnings {
				s.Reporter.Note("%s", w)
			}
			return s.readRows(ctx, tx, rd)
		})
	})
}

// checkDatabase is checkTarget for a role that cannot read the source's tables.
func (s *Source) checkDatabase(ctx context.Context) error {
	err := s.identify(ctx)
	if pgwriter.Code(err) == notPermitted { // the source's schema is another role's
		return nil
	}
	if err := cmp.Or(err, s.checkVersion()); err != nil {
		return err
	}
	was, is := s.doc.Database, s.database
	moved := was != Identity{} && (was.Table != is.Table || (was.Database != is.Database && was.Version == is.Version))
	if moved && s.doc.Begun > 0 && !s.Replace {
		return cli.Refusedf("the source %s follows another database: check --url, or use --replace", s.Name)
	}
	if moved {
		s.doc.Queries = nil
		s.doc.Owns = nil // setup finds no rule of an earlier release there
	}
	if is.Table != 0 || s.AllowPublication {
		return nil
	}
	var publication string
	err = s.query(ctx, "SELECT pubname::text FROM pg_publication WHERE puballtables", &publication)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil
	}
	return cmp.Or(err, cli.Refusedf("the publication %s would include the tables of %s, %s", publication, s.namespace(), publicationAdvice))
}

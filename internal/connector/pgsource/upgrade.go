package pgsource

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/internal/connector/pgwriter"
)

// upgrade gives an installation of an earlier release the current resume function. It locks no table of
// the application and marks no rule. It also runs during a suspension, before that function is called.
func (in *installer) upgrade(ctx context.Context) error {
	if err := in.lockBinding(ctx); err != nil {
		return err
	}
	err := pgx.BeginFunc(ctx, in.tx, func(pgx.Tx) error { return in.exec(ctx, in.resumeSQL()) })
	if pgwriter.Code(err) == notPermitted { // rounds do not need it
		in.Reporter.Note("warning: %s.resume() does not check types until its owner runs pemba source setup: %v", in.namespace(), err)
	} else if err != nil {
		return err
	}
	if in.Format < currentFormat {
		if err := in.upgradeExpirations(ctx); err != nil {
			return err
		}
	}
	for _, r := range in.Rules {
		if !r.lacksContextInputs() {
			continue
		}
		r.ContextInputs, err = in.contextInputs(ctx, r)
		if err != nil && !errors.Is(err, pgx.ErrNoRows) { // a migration may have dropped the view
			return err
		}
	}
	return in.store(ctx)
}

func (r *rule) lacksContextInputs() bool { return r.Columns["context"] != "" && r.ContextInputs == nil }

// upgradeLegacy prepares the first binding of an installation of release 0.3, which drops the
// functions that hold its keys.
func (in *installer) upgradeLegacy(ctx context.Context) error {
	if err := in.exec(ctx, append(in.functionsSQL(), in.sql("DROP VIEW IF EXISTS @.suspended"))...); err != nil {
		return err
	}
	for _, r := range in.Rules {
		if err := in.declareEntries(ctx, r); err != nil {
			return fmt.Errorf("reading the keys of %s: %w", r.Gives, err)
		}
	}
	return in.upgradeExpirations(ctx)
}

// upgradeExpirations keeps the rules working that an earlier release accepted.
func (in *installer) upgradeExpirations(ctx context.Context) error {
	for _, r := range in.Rules {
		e, zone, err := in.traceExpiration(ctx, r)
		if err != nil && !errors.Is(err, pgx.ErrNoRows) { // a migration may have dropped the view
			return err
		}
		r.Expiration = e
		r.ZoneAccepted = e.Zoned && zone != ""
	}
	in.Format = currentFormat
	return nil
}

// legacyEntry is a declaration as release 0.3 stored it. The rest is in the functions that have its number.
type legacyEntry struct {
	Number   int    `json:"number"`
	Resource string `json:"resource"`
	Subject  string `json:"subject"`
	Key      string `json:"key"`
}

// declareEntries converts the entries of a rule, unless a migration has dropped one of their functions.
func (in *installer) declareEntries(ctx context.Context, r *rule) error {
	entries := r.Entries
	r.Entries = nil
	var declared []declaration
	for _, e := range entries {
		var d declaration
		var columns [2]string // under their current names
		var find string
		err := in.tx.QueryRow(ctx, in.sql(`SELECT
			coalesce((SELECT `+qualifiedName+` FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid JOIN pg_class c ON c.oid = tgrelid
				WHERE starts_with(tgname, '@:') AND tgparentid = 0 AND strpos(prosrc, '(%[1]d, ') > 0 LIMIT 1), ''),
			coalesce(max(quote_ident(attname)) FILTER (WHERE objid = to_regproc('@.key_%[1]d_0')), ''),
			coalesce(max(quote_ident(attname)) FILTER (WHERE objid = to_regproc('@.key_%[1]d_1')), ''),
			coalesce(pg_get_function_sqlbody(to_regproc('@.find_%[1]d')), '')
			FROM pg_depend JOIN pg_attribute ON attrelid = refobjid AND attnum = refobjsubid
			WHERE classid = 'pg_proc'::regclass AND objid IN (to_regproc('@.key_%[1]d_0'), to_regproc('@.key_%[1]d_1'))`, e.Number)).
			Scan(&d.Table, &columns[0], &columns[1], &find)
		if err != nil {
			return err
		}
		if d.Table == "" || (e.Resource+e.Key != "" && columns[0] == "") || (e.Subject != "" && columns[1] == "") || (e.Key != "" && find == "") {
			return nil
		}
		if e.Key != "" {
			d.Key = columns[0]
			d.Resources = "SELECT unnest(" + strings.TrimPrefix(find, "RETURN ") + ")"
		} else {
			d.Resource = columns[0]
			d.Subject = columns[1]
		}
		declared = append(declared, d)
	}
	r.Declared = declared
	return nil
}

// acceptFormerRules finds the unchanged rules that an earlier release has set up, and keeps the source's time zone.
func (in *installer) acceptFormerRules(ctx context.Context) error {
	var text string
	if err := in.tx.QueryRow(ctx, in.sql("SELECT coalesce(rules, '{}') FROM @.state")).Scan(&text); err != nil {
		return err
	}
	former, _ := parseInstallation(text) // setup also repairs an unreadable one
	in.former = former.Rules
	in.Zone = former.Zone
	if in.Zone != "" { // otherwise the follower's zone counts, which may not be this connection's
		if err := in.pinZone(ctx); err != nil {
			return err
		}
	}
	for _, r := range in.Rules {
		r.written.accepted = slices.ContainsFunc(former.Rules, func(o *rule) bool {
			return o.Gives == r.Gives && !o.ContextChecked && slices.Equal(strings.Fields(o.Query), strings.Fields(r.Query))
		})
	}
	return nil
}

package pgsource

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/internal/connector/pgwriter"
)

var (
	errAltered   = errors.New("a table, view or trigger was altered")
	errMigrating = errors.New("a setup or migration is running")
)

// ruleError is why one rule keeps rounds from completing.
type ruleError struct {
	rule *rule
	err  error
}

func (e *ruleError) Error() string { return fmt.Sprintf("the rule for %s: %v", e.rule.Gives, e.err) }
func (e *ruleError) Unwrap() error { return e.err }

// bind makes the views and triggers of altered rules match what their queries mean now, and
// marks these rules for a full comparison. A rule that fails does not affect the others.
func (f *Follower) bind(ctx context.Context) error {
	if !f.legacy && (f.Format < currentFormat || slices.ContainsFunc(f.Rules, (*rule).lacksContextInputs)) {
		if err := f.reinstall(ctx, func(ctx context.Context, in *installer) error { return in.upgrade(ctx) }); err != nil {
			return err
		}
	}
	if !f.legacy && f.Zone == "" {
		if err := f.reinstall(ctx, func(ctx context.Context, in *installer) error { return in.recordZone(ctx) }); err != nil {
			return err
		}
	}
	var failed []error
	err := f.reinstall(ctx, func(ctx context.Context, in *installer) (err error) {
		failed, err = in.rebind(ctx)
		return err
	})
	if err == nil {
		err = f.findContextFaults(ctx)
	}
	return cmp.Or(err, errors.Join(failed...))
}

// reinstall changes the installation in a transaction, and leaves the follower with the stored one.
func (f *Follower) reinstall(ctx context.Context, change func(context.Context, *installer) error) error {
	err := f.watched(ctx, "PostgreSQL", func(ctx context.Context) error {
		return f.db.Write(ctx, func(tx pgx.Tx) error {
			in := &installer{Source: f.Source, tx: tx}
			if err := in.pinZone(ctx); err != nil {
				return err
			}
			return change(ctx, in)
		})
	})
	if err != nil {
		f.installation, _ = parseInstallation(f.rulesJSON) // it was parsed before
		return err
	}
	return f.load(ctx)
}

// survey is the state of an installation before it is bound.
type survey struct {
	altered   []*rule
	suspended bool
	copied    bool // replicated writes have not been marked
}

// survey takes the binding lock if any rule is altered.
func (in *installer) survey(ctx context.Context) (s survey, err error) {
	err = in.tx.QueryRow(ctx, in.sql(`SELECT set_config('search_path', coalesce(nullif($1, ''), current_setting('search_path')), true), NOT (%s)
		FROM @.state, set_config('lock_timeout', '200ms', true), set_config('jit', 'off', true) j`, followedHere), in.Path).Scan(&in.Path, &s.copied)
	s.copied = s.copied || in.legacy
	var found []inspection
	if err == nil && !s.copied {
		found, err = in.inspect(ctx, in.tx, in.Rules)
	}
	for i, r := range in.Rules {
		if err == nil && (s.copied || found[i].fingerprint != r.Fingerprint) {
			s.altered = append(s.altered, r)
		}
	}
	if s.altered == nil {
		return s, err
	}
	if err := in.lockBinding(ctx); err != nil {
		return s, err
	}
	err = in.tx.QueryRow(ctx, in.sql(`SELECT to_regclass('@.suspended') IS NOT NULL AND NOT starts_with(rules, '[') OR to_regclass('@.rule_1') IS NULL
		AND NOT EXISTS (SELECT FROM pg_proc WHERE pronamespace = '@'::regnamespace AND starts_with(proname, 'mark_')) FROM @.state`)).Scan(&s.suspended)
	return s, err
}

// lockBinding takes the binding lock, and verifies that the loaded installation is still current.
func (in *installer) lockBinding(ctx context.Context) error {
	var locked bool
	err := in.tx.QueryRow(ctx, in.sql("SELECT pg_try_advisory_xact_lock("+bindingLock+")")).Scan(&locked)
	if !locked {
		return cmp.Or(err, errMigrating)
	}
	var rules string
	err = in.tx.QueryRow(ctx, in.sql("SELECT rules FROM @.state")).Scan(&rules)
	if err == nil && rules != in.rulesJSON {
		return errNewRules
	}
	return err
}

func (in *installer) rebind(ctx context.Context) (failed []error, _ error) {
	s, err := in.survey(ctx)
	if err != nil || s.altered == nil {
		return nil, err
	} else if s.suspended {
		return nil, &ruleError{s.altered[0], in.errSuspended()}
	}
	if in.legacy {
		if err := in.upgradeLegacy(ctx); err != nil {
			return nil, err
		}
	}
	var bound []*rule
	for _, r := range s.altered {
		if err := in.rebindRule(ctx, r); err != nil {
			r.binding = binding{}
			failed = append(failed, &ruleError{r, err})
		} else {
			bound = append(bound, r)
		}
	}
	confirmed, err := in.confirm(ctx, bound)
	if err != nil {
		return nil, err
	}
	if err := in.updateTriggers(ctx, bound, failed == nil || in.legacy, s.copied); err != nil {
		return nil, fmt.Errorf("replacing the triggers: %w", err)
	}
	found, err := in.inspect(ctx, in.tx, bound)
	if err != nil {
		return nil, err
	}
	var statements []string
	for i, r := range bound {
		if !slices.Equal(found[i].definitions, confirmed[i].definitions) {
			return nil, errAltered
		}
		r.Fingerprint = found[i].fingerprint
		statements = append(statements, in.markRuleSQL(r))
	}
	if s.copied { // the marks have other transaction ids, or none
		statements = append(statements, in.discontinueSQL()+", "+followedHere)
	}
	return failed, in.store(ctx, statements...)
}

// confirm inspects bound rules, and then derives their bindings again. No lock keeps a name, a
// function or an enum from changing, so a binding is valid only between two equal inspections.
func (in *installer) confirm(ctx context.Context, rules []*rule) ([]inspection, error) {
	found, err := in.inspect(ctx, in.tx, rules)
	if err != nil {
		return nil, err
	}
	for _, r := range rules {
		again := *r
		replace, err := in.resolve(ctx, &again)
		if err == nil {
			_, err = in.analyze(ctx, &again)
		}
		if err != nil || replace || !reflect.DeepEqual(again.binding, r.binding) {
			return nil, cmp.Or(err, errAltered)
		}
	}
	return found, nil
}

func (s *Source) errSuspended() error {
	return errors.New(s.sql("it is suspended for a migration: call @.resume(), or run pemba source setup again"))
}

func (in *installer) store(ctx context.Context, statements ...string) error {
	text, err := json.Marshal(in.installation)
	if err != nil {
		return err
	}
	return in.exec(ctx, append(statements, in.sql("UPDATE @.state SET rules = %s", literal(string(text))))...)
}

// rebindRule changes nothing in the database if it fails.
func (in *installer) rebindRule(ctx context.Context, r *rule) error {
	next := *r
	err := pgx.BeginFunc(ctx, in.tx, func(pgx.Tx) error {
		if r.Fallback != "" { // suspend may have dropped the view; resolve reports a missing one
			_ = pgx.BeginFunc(ctx, in.tx, func(pgx.Tx) error { return in.exec(ctx, createViewSQL(in.view(r), r.Fallback)) })
		}
		replace, err := in.resolve(ctx, &next)
		if err == nil && replace {
			err = in.exec(ctx, "DROP VIEW IF EXISTS "+in.view(r), createViewSQL(in.view(r), next.Query))
		}
		if err == nil {
			_, err = in.analyze(ctx, &next)
		}
		return err
	})
	if err == nil {
		*r = next
	}
	return err
}

// contextInputs returns the columns of tables from which a rule computes its context.
func (in *installer) contextInputs(ctx context.Context, r *rule) ([]typedInput, error) {
	if r.Columns["context"] == "" {
		return nil, nil
	}
	t := &tracer{followsRows: true}
	if err := in.trace(ctx, t, r, "context"); err != nil {
		return nil, err
	}
	inputs, err := in.inputs(ctx, t)
	return append([]typedInput{}, inputs...), err
}

func createViewSQL(name, query string) string { return "CREATE VIEW " + name + " AS\n" + query + "\n" }

// resolve compiles a rule's query again, and reports whether its view has another meaning.
func (in *installer) resolve(ctx context.Context, r *rule) (replace bool, err error) {
	const definition = "SELECT coalesce(pg_get_viewdef(to_regclass($1)), '')"
	var was, is string
	if err := in.tx.QueryRow(ctx, definition, in.view(r)).Scan(&was); err != nil {
		return false, err
	}
	r.Query = cmp.Or(r.Query, strings.TrimSuffix(was, ";"))
	if r.Query == "" {
		return false, errors.New("its view is missing: run pemba source setup again")
	}
	err = in.trial(ctx, func() error {
		if err := in.exec(ctx, createViewSQL(in.view(&rule{}), r.Query)); err != nil {
			return err
		}
		return in.tx.QueryRow(ctx, definition, in.view(&rule{})).Scan(&is)
	})
	r.Renamed = err != nil
	r.Fallback = ""
	if err == nil || pgwriter.Transient(err) {
		return was != is, err
	}
	if was != "" && slices.Contains(undefinedNames, pgwriter.Code(err)) {
		if reused, fault := in.nameReused(ctx, r); fault != nil || !reused {
			r.Fallback = strings.TrimSuffix(was, ";")
			return false, fault
		}
	}
	return false, fmt.Errorf("%w; correct the rules file, and run pemba source setup again", err)
}

// nameReused reports whether an earlier name now denotes another object.
func (in *installer) nameReused(ctx context.Context, r *rule) (bool, error) {
	ids, err := objectIDs(ctx, in.tx, in.view(r))
	if err != nil {
		return false, err
	}
	for name, id := range ids {
		if was := r.Objects[name]; was != "" && was != id {
			return true, nil
		}
	}
	reads, err := dependencies(ctx, in.tx, in.view(r))
	for name, columns := range r.Names {
		var oid uint32
		if err == nil {
			err = in.tx.QueryRow(ctx, "SELECT coalesce(to_regclass($1)::oid, 0)", name).Scan(&oid)
		}
		i := slices.IndexFunc(reads, func(d dependency) bool { return d.OID == oid })
		if oid != 0 && (i < 0 || slices.ContainsFunc(columns, func(c string) bool { return reads[i].Types[c] != "" && !slices.Contains(reads[i].Columns, c) })) {
			return true, err
		}
	}
	return false, err
}

// trial runs f, and then undoes its effects.
func (in *installer) trial(ctx context.Context, f func() error) error {
	err := pgx.BeginFunc(ctx, in.tx, func(pgx.Tx) error { return cmp.Or(f(), errDryRun) })
	if errors.Is(err, errDryRun) {
		return nil
	}
	return err
}

// analyze derives the binding of a rule from its view, and returns the tables that it reads.
// These stay locked against changes of their definition.
func (in *installer) analyze(ctx context.Context, r *rule) (tables []dependency, err error) {
	r.binding = binding{Renamed: r.Renamed, Reads: map[string][]string{}}
	if !r.Renamed || r.Names == nil {
		r.Names = map[string][]string{}
		r.Objects = nil
	}
	if _, err := in.tx.Exec(ctx, "LOCK "+in.view(r)+" IN ACCESS SHARE MODE"); err != nil {
		return nil, err
	}
	if r.Columns, err = columnTypes(ctx, in.tx, in.view(r)); err != nil {
		return nil, err
	}
	reads, err := dependencies(ctx, in.tx, in.view(r))
	if err := cmp.Or(err, r.checkColumns()); err != nil {
		return nil, err
	}
	ids, err := objectIDs(ctx, in.tx, in.view(r))
	if err != nil {
		return nil, err
	}
	maps.Copy(ids, r.Objects)
	r.Objects = ids
	for _, d := range reads {
		if err := d.checkObservable(); err != nil {
			return nil, err
		}
		if d.Named {
			r.Names[d.Name] = slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.Names[d.Name], d.Columns))))
			r.Names[d.ShortName] = r.Names[d.Name] // another schema may come to shadow it
		}
		if d.Definition == "" {
			tables = append(tables, d)
			r.Reads[d.Name] = d.Columns
		}
		r.WholeRows = r.WholeRows || d.WholeRows
		r.Unstable = cmp.Or(r.Unstable, unstableFunction(d.Definition))
	}
	if r.Expiration, _, err = in.traceExpiration(ctx, r); err != nil {
		return nil, err
	}
	if r.ContextInputs, err = in.contextInputs(ctx, r); err != nil {
		return nil, err
	}
	r.Watches, err = in.proveKeys(ctx, r, tables)
	return tables, err
}

package pgsource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// unstable matches built-in functions whose results change without a write.
var unstable = regexp.MustCompile(`\b(now|age|random|\w+_timestamp|timeofday|current_setting)\(|\b(CURRENT_(DATE|TIME|TIMESTAMP|USER|ROLE)|LOCALTIME(STAMP)?|SESSION_USER)\b`)

// crossRow matches clauses, as pg_get_viewdef prints them, by which one row can displace or add others.
var crossRow = regexp.MustCompile(`\b(LIMIT|OFFSET|FETCH FIRST|DISTINCT ON|OVER|WITH RECURSIVE)\b`)

func idTypes() []string { return []string{"text", "bigint", "uuid"} }

func (in *installer) warn(place, format string, args ...any) {
	in.warnings = append(in.warnings, place+": warning: "+fmt.Sprintf(format, args...))
}

// checkGives verifies that the schema can store what a rule gives.
func (s *Source) checkGives(r *rule) error {
	g := r.Gives
	relation, err := engine.Resolve(s.schema, g.Type, g.Relation)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(relation.Allowed, r.givesSubject) {
		return fmt.Errorf("the schema does not allow %s; it has: %s", g, relation.Declaration())
	}
	for _, c := range relation.Type.Constraints {
		if slices.Contains(c.Relations, relation) {
			return fmt.Errorf("%s is under the constraint %s; enforce that in the database instead", relation, c.Name)
		}
	}
	return nil
}

func (r *rule) givesSubject(a *schema.Allowed) bool {
	g := r.Gives
	return a.Type.Name == g.SubjectType && a.Wildcard == g.Wildcard &&
		(a.Relation == nil && g.SubjectRelation == "" || a.Relation != nil && a.Relation.Name == g.SubjectRelation)
}

// checkRequired refuses a query of which every row would lack a required expiration or caveat.
func (s *Source) checkRequired(r *rule) error {
	relation, err := engine.Resolve(s.schema, r.Gives.Type, r.Gives.Relation)
	if err != nil {
		return err
	}
	var missing string
	for _, a := range relation.Allowed {
		switch {
		case !r.givesSubject(a):
		case a.Expiration && r.Columns["expires"] == "":
			missing = "expires"
		case a.Caveat != nil && r.Columns["caveat"] == "":
			missing = "caveat"
		default:
			return nil
		}
	}
	return fmt.Errorf("the rule needs a query with a column %s, because the schema has: %s", missing, relation.Declaration())
}

// addView creates the view of a rule and returns the tables that it reads.
func (in *installer) addView(ctx context.Context, r *rule) (tables []dependency, err error) {
	if err := in.checkGives(r); err != nil {
		return nil, err
	}
	view := in.view(r)
	if err := in.exec(ctx, "CREATE VIEW "+view+" AS\n"+r.query+"\n"); err != nil {
		return nil, err
	}
	if r.Columns, err = columnTypes(ctx, in.tx, view); err != nil {
		return nil, err
	}
	if err := cmp.Or(r.checkColumns(), in.checkRequired(r)); err != nil {
		return nil, err
	}
	reads, err := dependencies(ctx, in.tx, view)
	if err != nil {
		return nil, err
	}
	wholeRows := slices.ContainsFunc(reads, func(d dependency) bool { return d.WholeRows })
	byColumn := slices.ContainsFunc(r.Entries, func(e *entry) bool { return e.Resource != "" || e.Subject != "" })
	for _, d := range reads {
		if d.Unfit != "" {
			return nil, fmt.Errorf("the query uses %s, which is %s: triggers cannot observe its changes", d.Name, d.Unfit)
		}
		if name := unstable.FindString(d.Definition); name != "" {
			in.warn(r.place, "the result of %s changes without a write, which only a full comparison notices; for deadlines, select a column expires", strings.Replace(name, "(", "()", 1))
		}
		if clause := crossRow.FindString(d.Definition); clause != "" && byColumn {
			in.warn(r.place, "with %s, a changed row can affect the relationships of other rows: revocations are missed unless its entry in tables covers them, as the entry all does", clause)
		}
		if d.Definition == "" {
			d.WholeRows = wholeRows
			tables = append(tables, d)
		}
	}
	_, err = in.tx.Exec(ctx, "SELECT FROM "+view+" LIMIT 0") // checks privileges and row security
	return tables, err
}

func (r *rule) checkColumns() error {
	allowed := map[string][]string{"resource": idTypes(), "subject": idTypes(), "expires": {"timestamptz"}, "caveat": {"text"}, "context": {"jsonb"}}
	for _, name := range slices.Sorted(maps.Keys(r.Columns)) {
		if allowed[name] == nil {
			return fmt.Errorf("the query has a column %q; expected resource, subject, expires, caveat or context", name)
		}
		if !slices.Contains(allowed[name], r.Columns[name]) {
			return fmt.Errorf("the column %s has type %s; cast it to %s", name, r.Columns[name], strings.Join(allowed[name], " or "))
		}
	}
	switch {
	case r.Columns["resource"] == "":
		return errors.New("the query needs a column resource")
	case r.Gives.Wildcard && r.Columns["subject"] != "":
		return errors.New("a rule for a wildcard has no subject")
	case !r.Gives.Wildcard && r.Columns["subject"] == "":
		return errors.New("the query needs a column subject")
	case r.Columns["context"] != "" && r.Columns["caveat"] == "":
		return errors.New("the column context needs a column caveat")
	}
	return nil
}

func (in *installer) addEntry(ctx context.Context, r *rule, e *entry, d dependency) error {
	types, err := columnTypes(ctx, in.tx, d.Name)
	if err != nil {
		return err
	}
	var keys []string
	for _, k := range []struct{ column, compared string }{{e.Resource, r.Columns["resource"]}, {e.Subject, r.Columns["subject"]}, {e.Key, "text"}} {
		switch have := types[k.column]; {
		case k.column == "":
			continue
		case have == "":
			return fmt.Errorf("%s has no column %q", d.Name, k.column)
		case k.compared == "":
			return errors.New("a rule for a wildcard has no subject")
		case !slices.Contains(idTypes(), have):
			return fmt.Errorf("the column %q has type %s; keys are text, integers or UUIDs", k.column, have)
		case have != k.compared && k.compared != "text":
			return fmt.Errorf("the column %q has type %s, but the query gives %s; name the column that holds the id itself", k.column, have, k.compared)
		case have != k.compared && e.Key == "":
			in.warn(e.place, "the column %q has type %s, but the query gives text: changes are missed unless it holds the id itself", k.column, have)
		}
		keys = append(keys, k.column)
	}
	i := slices.IndexFunc(in.tables, func(t *table) bool { return t.name == d.Name })
	if i < 0 {
		i, in.tables = len(in.tables), append(in.tables, &table{name: d.Name})
	}
	t := in.tables[i]
	t.entries, t.columns, t.wholeRows = append(t.entries, e), slices.Concat(t.columns, d.Columns, keys), t.wholeRows || d.WholeRows
	if e.Key != "" {
		e.KeyType = types[e.Key]
		return in.exec(ctx, in.sql("CREATE FUNCTION @.find_%d(%s[]) RETURNS text[] LANGUAGE sql STABLE RETURN ARRAY(\n%s\n)::%s[]::text[]",
			e.Number, e.KeyType, e.resources, r.Columns["resource"]))
	}
	var indexed bool
	err = in.tx.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_index JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[0]
		WHERE indrelid = $1::text::regclass AND attname = ANY ($2::text[]))`, d.Name, keys).Scan(&indexed)
	if !indexed && len(keys) > 0 {
		in.warn(e.place, "%s has no index on %s, so rounds read the whole table", d.Name, strings.Join(keys, " or "))
	}
	return err
}

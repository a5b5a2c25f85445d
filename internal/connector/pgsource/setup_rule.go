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

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/connector/pgwriter"
	"github.com/pemba-authz/pemba/schema"
)

// unstable matches built-in functions whose results change without a write.
var unstable = regexp.MustCompile(`\b(now|age|random|(clock|statement|transaction)_timestamp|timeofday|current_setting|pg_has_role|has_\w+_privilege)\(|` +
	`\b(CURRENT_(DATE|TIME|TIMESTAMP|USER|ROLE)|LOCALTIME(STAMP)?|SESSION_USER)\b`)

// frozenTime matches the times that PostgreSQL evaluates once, when it creates a view.
var frozenTime = regexp.MustCompile(`(?i)([<>]=?|timestamp\w*|date)\s*'(now|today|tomorrow|yesterday)'|'(now|today|tomorrow|yesterday)'\s*(::\s*(time|date)|[<>])`)

func unstableFunction(definition string) string {
	return strings.Replace(unstable.FindString(withoutQuoted(definition)), "(", "()", 1)
}

func unstableAdvice(name string) string {
	if connectionKeyword.MatchString(name) {
		return keywordFault(name)
	}
	return "the result of " + name + " changes without a write, which no trigger notices. For a deadline, remove the condition, " +
		"write `expires: ends_at` (in a query: `ends_at AS expires`) with your deadline in place of ends_at, " +
		"and allow `with expiration` in the schema" + clockKeywordAdvice(name)
}

// idTypes are the type families of ids, apart from citext, whose schema varies.
var idTypes = []string{"text", "bigint", "uuid", "bpchar", "enum"}

func isIDType(family string) bool {
	return slices.Contains(idTypes, family) || strings.HasSuffix(family, ".citext")
}

func (in *installer) warn(place, format string, args ...any) {
	if warning := place + ": warning: " + fmt.Sprintf(format, args...); !slices.Contains(in.warnings, warning) {
		in.warnings = append(in.warnings, warning)
	}
}

// checkGives verifies that the schema can store what a rule gives.
func (s *Source) checkGives(r *rule) error {
	if s.feedsStore() {
		return s.checkTupleKind(r)
	}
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
		((a.Relation == nil && g.SubjectRelation == "") || (a.Relation != nil && a.Relation.Name == g.SubjectRelation))
}

// checkRequired refuses a query of which every row would lack a required expiration or caveat.
func (s *Source) checkRequired(r *rule) error {
	if s.feedsStore() {
		return s.checkTupleColumns(r)
	}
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
		case a.Caveat != nil && r.caveatColumn() == "":
			missing = "caveat"
		default:
			return nil
		}
	}
	return fmt.Errorf("the rule needs a query with a column %s, because the schema has: %s", missing, relation.Declaration())
}

// addView creates the view of a rule and returns the tables that it reads.
func (in *installer) addView(ctx context.Context, r *rule) (tables []dependency, err error) {
	err = in.checkGives(r)
	if err == nil && r.written.short {
		r.Query, err = in.shortQuery(ctx, r.written)
	}
	if err == nil {
		err = in.exec(ctx, createViewSQL(in.view(r), r.Query))
	}
	if err == nil {
		tables, err = in.analyze(ctx, r)
	}
	if err != nil {
		return nil, err
	}
	return tables, in.checkAnalyzed(ctx, r)
}

// checkAnalyzed refuses what a follower would only warn of, or find in every row.
func (in *installer) checkAnalyzed(ctx context.Context, r *rule) error {
	if name := cmp.Or(r.Unstable, frozenTime.FindString(r.Query)); name != "" {
		if in.feedsStore() && !connectionKeyword.MatchString(name) {
			return fmt.Errorf("the result of %s changes without a write, which no trigger notices: %s%s", name, conditionAdvice, clockKeywordAdvice(name))
		}
		return errors.New(unstableAdvice(name))
	}
	if err := cmp.Or(in.checkExpires(ctx, r), in.checkRequired(r)); err != nil {
		return err
	}
	if err := in.checkTolerated(ctx, r); err != nil {
		return err
	}
	return in.checkContext(ctx, r)
}

func (in *installer) shortQuery(ctx context.Context, w *writtenRule) (string, error) {
	e := w.entries[0]
	types, err := columnTypes(ctx, in.tx, e.table)
	var columns []string
	for _, c := range [][2]string{{e.resource, "resource"}, {e.subject, "subject"}, {w.expires, "expires"}} {
		if c[0] != "" {
			columns = append(columns, columnOrExpression(c[0], types)+" AS "+c[1])
		}
	}
	query := "SELECT " + strings.Join(columns, ", ") + " FROM " + e.table
	if w.where != "" {
		query += " WHERE (" + w.where + "\n)"
	}
	return query, err
}

// columnOrExpression takes a single word for a column, because SQL would accept "user".
func columnOrExpression(text string, columns map[string]string) string {
	if columns[text] != "" || !strings.ContainsAny(text, ` ()'"|:.+-*/[`) {
		return identifier(text)
	}
	return "(" + text + "\n)"
}

// checkColumns has a counterpart in resumeSQL.
func (r *rule) checkColumns() error {
	allowed := map[string]string{"resource": "text", "subject": "text", "expires": "timestamptz", "caveat": "text", "condition": "text", "context": "jsonb"}
	for _, name := range slices.Sorted(maps.Keys(r.Columns)) {
		switch have, want := r.Columns[name], allowed[name]; {
		case want == "":
			return fmt.Errorf("the query has a column %q; expected resource, subject, expires, caveat (or condition) or context", name)
		case name == "expires" && (have == "timestamp" || have == "date"):
			return fmt.Errorf("the column expires has type %s; %s", have, zoneAdvice)
		case have != want && (want != "text" || !isIDType(have)):
			return fmt.Errorf("the column %s has type %s; cast it to %s", name, have, want)
		}
	}
	switch {
	case r.Columns["resource"] == "":
		return errors.New("the query needs a column resource")
	case r.Gives.Wildcard && r.Columns["subject"] != "":
		return errors.New("a rule for a wildcard has no subject")
	case !r.Gives.Wildcard && r.Columns["subject"] == "":
		return errors.New("the query needs a column subject")
	case r.Columns["caveat"] != "" && r.Columns["condition"] != "":
		return errors.New("the columns caveat and condition mean the same; keep one")
	case r.Columns["context"] != "" && r.caveatColumn() == "":
		return errors.New("the column context needs a column caveat or condition")
	}
	return nil
}

func (in *installer) addRule(ctx context.Context, r *rule) error {
	if err := in.declare(ctx, r); err != nil {
		return err
	}
	tables, err := in.addView(ctx, r)
	if err != nil {
		return fmt.Errorf("%s: %w", r.written.place, err)
	}
	places, err := in.checkEntries(ctx, r, tables)
	if err != nil {
		return err
	}
	for _, w := range r.Watches {
		if err := in.warnOfCost(ctx, cmp.Or(places[w.Table], r.written.place), r, w, tables); err != nil {
			return err
		}
	}
	return nil
}

// declare stores the entries of tables with their rule. Those of unknown tables are left to checkEntry.
func (in *installer) declare(ctx context.Context, r *rule) error {
	r.Declared = nil
	if r.written.short {
		return nil
	}
	for _, e := range r.written.entries {
		d := declaration{Resources: e.resources}
		var types map[string]string
		err := in.tx.QueryRow(ctx, "SELECT "+qualifiedName+", ("+columnTypesOf+"c.oid) FROM pg_class c WHERE oid = to_regclass($1)", e.table).Scan(&d.Table, &types)
		if errors.Is(err, pgx.ErrNoRows) {
			continue
		} else if err != nil {
			return fmt.Errorf("%s: %w", e.place, err)
		}
		expression := func(key string) string {
			if key == "" {
				return ""
			}
			return columnOrExpression(key, types)
		}
		d.Resource = expression(e.resource)
		d.Subject = expression(e.subject)
		d.Key = expression(e.key)
		r.Declared = append(r.Declared, d)
	}
	return nil
}

// checkEntries compares a rule's entries with the tables that it reads, and returns their places by table.
func (in *installer) checkEntries(ctx context.Context, r *rule, tables []dependency) (map[string]string, error) {
	places := map[string]string{}
	for _, e := range r.written.entries {
		name, err := in.checkEntry(ctx, e, tables, r.written.short)
		if err == nil {
			err = in.checkDeclaredQuery(r, e)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", e.place, err)
		}
		places[name] = e.place
	}
	for _, d := range tables {
		if places[d.Name] == "" && len(places) > 0 && !r.written.short {
			return nil, fmt.Errorf("%s: the query reads %s, which needs an entry in tables; or omit tables", r.written.place, d.Name)
		}
	}
	return places, nil
}

// checkEntry returns the qualified name of an entry's table.
func (in *installer) checkEntry(ctx context.Context, e *entry, tables []dependency, short bool) (string, error) {
	var oid uint32
	if err := in.tx.QueryRow(ctx, "SELECT $1::text::regclass::oid", e.table).Scan(&oid); err != nil || short {
		return "", err
	}
	i := slices.IndexFunc(tables, func(d dependency) bool { return d.OID == oid })
	if i < 0 {
		return "", fmt.Errorf("%s is not a table that the query reads; for a view, list its tables", e.table)
	}
	for _, key := range []string{e.resource, e.subject, e.key} {
		if key != "" && in.typeOf(ctx, tables[i].Name, columnOrExpression(key, tables[i].Types)) == "" {
			return "", fmt.Errorf("%s has no column %q, nor is that an expression on its columns", tables[i].Name, key)
		}
	}
	return tables[i].Name, nil
}

func (in *installer) warnOfFullComparisons(ctx context.Context, place string, r *rule, table string) error {
	_, err := in.declaredWatches(ctx, r, table)
	if pgwriter.Transient(err) {
		return err
	} else if err != nil {
		in.warn(place, "the keys declared for %s are not used: %v", table, err)
	}
	var plans []struct {
		Plan struct {
			Rows float64 `json:"Plan Rows"`
		}
	}
	if err := in.tx.QueryRow(ctx, "EXPLAIN (FORMAT json) TABLE "+in.view(r)).Scan(&plans); err != nil {
		return err
	}
	in.warn(place, "setup cannot prove which relationships a row of %s affects, so every change to that table compares the whole rule "+
		"(an estimated %.0f rows), and tokens wait for that", table, plans[0].Plan.Rows)
	return nil
}

// warnOfCost says if a change to a table reads more than the affected rows, or may miss some.
func (in *installer) warnOfCost(ctx context.Context, place string, r *rule, w watch, tables []dependency) error {
	if w.Keys == [2]string{} {
		return in.warnOfFullComparisons(ctx, place, r, w.Table)
	}
	if w.Declared {
		in.warn(place, "setup cannot prove the keys declared for %s, and relies on them: if a row can affect other relationships, "+
			"only the periodic comparison revokes those; the entry all is always correct", w.Table)
	}
	var keys, forms []string
	types := tables[slices.IndexFunc(tables, func(d dependency) bool { return d.Name == w.Table })].Types
	for _, key := range slices.DeleteFunc(w.Keys[:], func(k string) bool { return k == "" }) {
		if m := plainColumn.FindStringSubmatch(key); m != nil && strings.HasSuffix(types[unquote(m[1])], "text") {
			key = m[1]
		}
		key = strings.ReplaceAll(key, rowAlias+".", "")
		keys = append(keys, key)
		forms = append(forms, key, "("+key+")")
	}
	var indexed bool
	err := in.tx.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_index WHERE indrelid = $1::text::regclass AND pg_get_indexdef(indexrelid, 1, false) = ANY ($2::text[]))`,
		w.Table, forms).Scan(&indexed)
	if !indexed {
		in.warn(place, "%s has no index on %s, so rounds read the whole table", w.Table, strings.Join(keys, " or "))
	}
	return err
}

package pgsync

import (
	"fmt"
	"math"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/cmd/pemba/setrows"
)

// Query returns a query for the newest objects on which a subject of some type has a
// followed permission. A user who sees few gets them from the list of these. For others
// PostgreSQL walks the objects by date and stops at 50. It looks each one up in a hash
// table of what the subject sees or, if that would be large, in the index. The LIMIT in the
// subquery cuts nothing off: it tells the planner that the hash table fits in memory.
func Query(schema string, root *setrows.Root, subjectType string) string {
	call := func(function string) string {
		return fmt.Sprintf("(SELECT %s('%s', $1))", pgx.Identifier{schema, function}.Sanitize(), subjectType)
	}
	return fmt.Sprintf(`WITH mine AS NOT MATERIALIZED (
	SELECT v.id FROM %[4]s v
	WHERE %[5]s
)
SELECT d.* FROM (
	SELECT o.*, true AS few FROM unnest(%[1]s::text[]) f (id) JOIN %[2]s o ON o.id = f.id
	UNION ALL SELECT o.*, false FROM %[2]s o
) d
WHERE (d.few OR %[3]s AND CASE
	WHEN EXISTS (SELECT FROM mine OFFSET %[6]d) THEN EXISTS (SELECT FROM mine WHERE id = d.id OFFSET 0)
	ELSE d.id IN (SELECT id FROM mine LIMIT %[6]d) END)
ORDER BY d.created DESC, d.id LIMIT 50;`,
		call(fewOf(root.Set)), pgx.Identifier{root.Object() + "s"}.Sanitize(), call(manyOf(root.Set)), pgx.Identifier{schema, TableOf(root.Set)}.Sanitize(), seen(schema, root, "'"+subjectType+"'", "$1"), hashedRows)
}

// seen is the condition for a row v of a followed set that lets a subject in. Where
// somebody can be excepted from a wildcard, it asks for that.
func seen(schema string, root *setrows.Root, subjectType, id string) string {
	condition := fmt.Sprintf("v.state = 2 AND v.set_id = ANY ((SELECT %s(%s, %s))::int[])", pgx.Identifier{schema, "sets_of"}.Sanitize(), subjectType, id)
	if !root.Wild {
		return condition
	}
	number := func(id string) string {
		return fmt.Sprintf("coalesce((SELECT id FROM %s WHERE (type, object_id, relation) = (%s, %s, '')), 0)", pgx.Identifier{schema, "sets"}.Sanitize(), subjectType, id)
	}
	return fmt.Sprintf(`%s
		AND NOT (v.set_id = %s
			AND EXISTS (SELECT FROM %s e WHERE e.id = v.id AND e.state < 2 AND e.set_id = %s))`,
		condition, number("'*'"), pgx.Identifier{schema, TableOf(root.Set)}.Sanitize(), number(id))
}

// fewOf and manyOf return the names of the functions that list what somebody sees who sees
// few, and that say who sees many.
func fewOf(set string) string  { return TableOf(set) + "_few" }
func manyOf(set string) string { return TableOf(set) + "_many" }

// hashedRows is up to how many rows what somebody sees is put into a hash table.
const hashedRows = 10_000

// fewRows returns up to how many rows what somebody sees is listed, in a table of some size.
// Listing costs more the more they see, and walking the objects by date costs less: the two
// meet at about half the square root.
func fewRows(all int) int { return max(500, int(math.Sqrt(float64(all)))/2) }

// functions returns the statements that make the functions of the queries: the sets that
// a subject is in, itself among them, whether one sees many objects, and if not, which.
// sizes has the number of rows of each table.
func (t *Tables) functions(sizes map[string]int) []string {
	all := []string{t.function("sets_of", "int[]", fmt.Sprintf(`(SELECT array_agg(x) FROM (
	SELECT id AS x FROM %s WHERE type = t AND relation = '' AND object_id IN (i, '*')
	UNION ALL SELECT set_id FROM %s WHERE type = t AND id = i AND state = 2
	UNION ALL SELECT w.set_id FROM %[2]s w WHERE w.type = t AND w.id = '*' AND w.state = 2
		AND NOT EXISTS (SELECT FROM %[2]s m WHERE m.type = t AND m.id = i AND m.set_id = w.set_id)
) q)`, t.name("sets"), t.name("members")))}
	for i := range t.Roots {
		root := &t.Roots[i]
		table := TableOf(root.Set)
		rows := fmt.Sprintf("FROM %s v WHERE %s", t.name(table), seen(t.schema, root, "t", "i"))
		all = append(all,
			t.function(manyOf(root.Set), "bool", fmt.Sprintf("EXISTS (SELECT %s OFFSET %d)", rows, fewRows(sizes[table]))),
			t.function(fewOf(root.Set), "text[]", fmt.Sprintf("CASE WHEN NOT %s(t, i) THEN ARRAY (SELECT DISTINCT v.id %s) END", t.name(manyOf(root.Set)), rows)))
	}
	return all
}

// function returns the statement that makes a function of a subject's type t and id i.
// PL/pgSQL keeps the plan; an SQL function is planned at each call, which takes longer than
// running it.
func (t *Tables) function(name, result, expression string) string {
	return fmt.Sprintf(`CREATE OR REPLACE FUNCTION %s(t text, i text) RETURNS %s LANGUAGE plpgsql STABLE
SET plan_cache_mode = force_generic_plan AS $$ BEGIN RETURN %s; END $$`, t.name(name), result, expression)
}

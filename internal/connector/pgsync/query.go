package pgsync

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/internal/connector/setrows"
)

// Listing describes the application's table.
type Listing struct {
	Table   string // TABLE or SCHEMA.TABLE; default: the type with an s
	Key     string // column; default: id
	KeyType string // text (the default), uuid or bigint
	Order   string // column; default: created
}

// Query returns a query for the newest objects on which a subject has a followed
// permission. Its text does not depend on how the permission is defined.
//
// A few objects are fetched by key. Otherwise PostgreSQL scans the objects by date and
// stops at 50, probing a hash table of the subject's ids or, if that would be large, the
// index. OFFSET 0 keeps the planner from hashing that subquery too.
func (l Listing) Query(schema string, root *setrows.Root, subjectType string) string {
	call := func(suffix string) string {
		return fmt.Sprintf("%s(%s, $1)", pgx.Identifier{schema, prefixOf(root.Set) + suffix}.Sanitize(), literal(subjectType))
	}
	key := pgx.Identifier{cmp.Or(l.Key, "id")}.Sanitize()
	typed := "f.id"
	text := "d." + key
	stored := fmt.Sprintf("CASE WHEN (SELECT %s()) THEN %s(%s) ELSE %[3]s END",
		pgx.Identifier{schema, prefixOf(root.Set) + "_encoded"}.Sanitize(), pgx.Identifier{schema, "stored_id"}.Sanitize(), text)
	if l.KeyType != "" && l.KeyType != "text" {
		typed = pgx.Identifier{schema, "to_" + l.KeyType}.Sanitize() + "(f.id)"
		text += "::text"
		stored = text
	}
	return strings.NewReplacer(
		"{page}", call("_page"), "{rows}", call("_rows"), "{key}", key, "{typed}", typed, "{text}", text, "{stored}", stored,
		"{table}", pgx.Identifier(strings.SplitN(cmp.Or(l.Table, root.Object()+"s"), ".", 2)).Sanitize(),
		"{order}", pgx.Identifier{cmp.Or(l.Order, "created")}.Sanitize(),
	).Replace(`WITH mine AS MATERIALIZED (SELECT * FROM {page})
SELECT d.* FROM (
	SELECT o.*, true AS few FROM unnest((SELECT few FROM mine)) f (id) JOIN {table} o ON o.{key} = {typed}
	UNION ALL SELECT o.*, false FROM {table} o
) d
WHERE (d.few OR (SELECT few IS NULL FROM mine) AND CASE
	WHEN (SELECT many IS NULL FROM mine) THEN EXISTS (SELECT FROM {rows} r (id)
		WHERE r.id = {stored} OFFSET 0)
	ELSE {text} IN (SELECT unnest(many) FROM mine) END)
ORDER BY d.{order} DESC, d.{key} LIMIT 50;`)
}

// literal quotes a string, whatever standard_conforming_strings is.
func literal(s string) string {
	quoted := "'" + strings.ReplaceAll(s, "'", "''") + "'"
	if strings.Contains(s, `\`) {
		return "E" + strings.ReplaceAll(quoted, `\`, `\\`)
	}
	return quoted
}

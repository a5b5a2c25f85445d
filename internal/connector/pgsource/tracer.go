package pgsource

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
)

// trace follows a column of a rule. It returns pgx.ErrNoRows if the rule's view or that column is missing.
func (in *installer) trace(ctx context.Context, t *tracer, r *rule, name string) error {
	roots := []string{in.view(r)}
	if r.parsed != nil {
		roots = r.parsed.relations
	}
	var view int
	var trees map[int]string
	err := in.tx.QueryRow(ctx, viewDependencies+`SELECT coalesce(to_regclass($2)::oid, 0)::bigint,
		(SELECT json_object_agg(ev_class, ev_action::text) FROM pg_rewrite WHERE ev_type = '1' AND ev_class IN (SELECT id FROM uses))`,
		roots, in.view(r)).Scan(&view, &trees)
	if err != nil {
		return err
	}
	t.views = map[int]*node{}
	t.seen = map[*node]bool{}
	for oid, text := range trees {
		t.views[oid] = parseNodeTree(text).item(1)
	}
	query := t.views[view]
	if r.parsed != nil {
		query = r.parsed.tree
	}
	i := slices.IndexFunc(query.field("targetList").list(), func(entry *node) bool { return entry.field("resname").String() == name })
	if i < 0 {
		return pgx.ErrNoRows
	}
	t.column([]*node{query}, i+1)
	if t.parsed && !formatWithOffset.MatchString(r.Query) {
		t.zoned = true
	}
	return nil
}

// inputs returns the columns of tables that a tracer has reached.
func (in *installer) inputs(ctx context.Context, t *tracer) ([]typedInput, error) {
	return collect[typedInput](ctx, in.tx, `SELECT `+qualifiedName+`, attname::text, (SELECT `+typeFamily+` WHERE t.oid = atttypid)
		FROM pg_attribute JOIN pg_class c ON c.oid = attrelid
		WHERE (attrelid, attnum) IN (SELECT * FROM unnest($1::bigint[], $2::int[])) ORDER BY 1, 2`, t.tables, t.columns)
}

// tracer follows a view's column to the columns of tables, so that casts elsewhere in the query do
// not count. A scope is a query, preceded by those that enclose it.
type tracer struct {
	views map[int]*node
	seen  map[*node]bool // the expressions that the column depends on

	followsRows bool    // into references to a whole row, as in to_jsonb(shares)
	rowFields   []*node // the expressions of such rows of views and subqueries

	zoned           bool
	parsed          bool  // it calls toTimestamp
	tables, columns []int // pairs of an oid and a column number
}

func (t *tracer) column(scope []*node, column int) {
	query := scope[len(scope)-1]
	if column == 0 && t.followsRows {
		t.row(scope)
		return
	}
	x := query.output(column)
	if x.String() == "COERCEVIAIO" && x.resultType() == pgtype.TimestamptzOID { // the text may lack an offset
		t.zoned = true
	}
	if query.field("setOperations").String() != "SETOPERATIONSTMT" {
		t.expression(scope, x)
		return
	}
	for _, entry := range query.field("rtable").list() {
		branch := entry.field("subquery")
		// The tree omits the casts that give the branches of a union a common type.
		if from := branch.output(column).resultType(); x.resultType() == pgtype.TimestamptzOID && (from == pgtype.TimestampOID || from == pgtype.DateOID) {
			t.zoned = true
		}
		t.column(append(slices.Clip(scope), branch), column)
	}
}

// row follows every column of a query.
func (t *tracer) row(scope []*node) {
	for i, entry := range scope[len(scope)-1].field("targetList").list() {
		if !entry.isJunk() {
			t.rowFields = append(t.rowFields, entry.field("expr"))
			t.column(scope, i+1)
		}
	}
}

func (t *tracer) expression(scope []*node, x *node) {
	if x == nil || t.seen[x] {
		return
	}
	t.seen[x] = true
	switch x.String() {
	case "VAR":
		t.variable(outerScope(scope, x.number("varlevelsup")), x.number("varno"), x.number("varattno"))
	case "SUBLINK":
		t.column(append(slices.Clip(scope), x.field("subselect")), 1)
	case "CASEWHEN": // its condition only selects a value
		t.expression(scope, x.field("result"))
	default:
		if t.followsRows && formatsDate(x) {
			t.expression(scope, x.field("args").item(1).field("args")) // past the cast
			return
		}
		if slices.Contains(zonedCasts, x.number("funcid")) && x.field("args").item(1).String() != "CONST" {
			t.zoned = true
		}
		if x.number("funcid") == toTimestamp {
			t.parsed = true
		}
		for _, item := range x.list() {
			t.expression(scope, item)
		}
	}
}

// variable follows a column of an entry in the FROM clause.
func (t *tracer) variable(scope []*node, number, column int) {
	entry := scope[len(scope)-1].field("rtable").item(number)
	relation := entry.number("relid")
	switch {
	case entry.field("subquery") != nil:
		t.column(append(slices.Clip(scope), entry.field("subquery")), column)
	case t.views[relation] != nil:
		t.column([]*node{t.views[relation]}, column)
	case relation != 0:
		t.tables = append(t.tables, relation)
		t.columns = append(t.columns, column)
	case entry.field("ctename") != nil:
		scope = outerScope(scope, entry.number("ctelevelsup"))
		for _, with := range scope[len(scope)-1].field("cteList").list() {
			if with.field("ctename").String() == entry.field("ctename").String() {
				t.column(append(slices.Clip(scope), with.field("ctequery")), column)
			}
		}
	default: // an entry has one of these
		t.expression(scope, entry.field("joinaliasvars").item(column))
		t.expression(scope, entry.field("groupexprs").item(column))
		t.expression(scope, entry.field("functions"))
		for _, row := range entry.field("values_lists").list() {
			t.expression(scope, row.item(column))
		}
	}
}

func outerScope(scope []*node, levels int) []*node { return scope[:max(len(scope)-levels, 1)] }

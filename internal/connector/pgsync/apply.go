package pgsync

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/connector/pgwriter"
	"github.com/pemba-authz/pemba/internal/connector/setrows"
)

// Apply brings the tables to a revision, in one transaction.
func (t *Tables) Apply(ctx context.Context, rows []setrows.Row, p setrows.Position) error {
	if err := t.prepareOnce(ctx); err != nil {
		return err
	}
	batch := &pgx.Batch{}
	for part := range slices.Chunk(setrows.Latest(rows), 10_000) {
		t.queue(batch, part)
	}
	err := t.conn.Write(ctx, func(tx pgx.Tx) error {
		if err := t.updateState(ctx, tx, "revision = $2, token = $3, at = $4", p.Revision, p.Token, p.Time); err != nil || batch.Len() == 0 {
			return err
		}
		return tx.SendBatch(ctx, batch).Close()
	})
	if pgwriter.Code(err) == "22003" { // the set numbers are exhausted, and a load renumbers them
		return setrows.ErrAgain
	}
	if err != nil {
		return err
	}
	t.token = p.Token
	return t.recordSources(ctx)
}

// columns are the values of some rows for one table, column by column.
type columns struct {
	object, typ, id, relation []string // object is the row's own; the others name the set that is joined
	subjectType               []string // of members
	states                    []int16
}

func (c *columns) add(object, subjectType string, set engine.SetRef, state engine.State) {
	c.object = append(c.object, object)
	c.subjectType = append(c.subjectType, subjectType)
	c.typ = append(c.typ, set.Object.Type)
	c.id = append(c.id, set.Object.ID)
	c.relation = append(c.relation, set.Relation)
	c.states = append(c.states, int16(state))
}

// queue adds the statements that apply rows.
func (t *Tables) queue(b *pgx.Batch, rows []setrows.Row) {
	type key struct {
		table string
		gone  bool
	}
	all := map[key]*columns{}
	to := func(table string, gone bool) *columns {
		c := all[key{table, gone}]
		if c == nil {
			c = &columns{}
			all[key{table, gone}] = c
		}
		return c
	}
	for _, r := range rows {
		t.place(&r, func(table, object, subjectType string, set engine.SetRef) {
			to(table, r.Gone).add(object, subjectType, set, r.State)
		})
	}
	for k, c := range all {
		if !k.gone {
			b.Queue(fmt.Sprintf(`INSERT INTO %[1]s (id, type, object_id, relation)
				SELECT (SELECT coalesce(max(id), 0) FROM %[1]s) + row_number() OVER (), r.*
				FROM (SELECT DISTINCT * FROM unnest($1::text[], $2::text[], $3::text[]) u (type, object_id, relation)) r
				WHERE NOT EXISTS (SELECT FROM %[1]s s WHERE (s.type, s.object_id, s.relation) = (r.type, r.object_id, r.relation))`,
				t.name("sets")), c.typ, c.id, c.relation)
		}
	}
	for _, gone := range []bool{true, false} { // what is gone first
		for k, c := range all {
			if k.gone == gone {
				t.queueTable(b, k.table, gone, c)
			}
		}
	}
}

func (t *Tables) queueTable(b *pgx.Batch, table string, gone bool, c *columns) {
	from := " FROM unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::text[]) AS r (id, subject_type, type, object_id, relation) JOIN " +
		t.name("sets") + " s USING (type, object_id, relation)"
	own, columns := "", "id, set_id"
	if table == "members" {
		own = " AND x.type = r.subject_type"
		columns = "type, id, set_id"
	}
	if gone {
		b.Queue("DELETE FROM "+t.name(table)+" x USING (SELECT r.*, s.id AS set_id"+from+") r WHERE x.id = r.id AND x.set_id = r.set_id"+own,
			c.object, c.subjectType, c.typ, c.id, c.relation)
		return
	}
	selected := "r.id, s.id"
	if table == "members" {
		selected = "r.subject_type, r.id, s.id"
	}
	from = strings.Replace(from, "$5::text[])", "$5::text[], $6::smallint[])", 1)
	from = strings.Replace(from, "relation)", "relation, state)", 1)
	b.Queue("INSERT INTO "+t.name(table)+" ("+columns+", state) SELECT "+selected+", r.state"+from+" ON CONFLICT ("+columns+") DO UPDATE SET state = excluded.state",
		c.object, c.subjectType, c.typ, c.id, c.relation, c.states)
}

// place says where a row stands. What is in a followed set stands in its table. Members
// of a set that others link to stand among the members.
func (t *Tables) place(r *setrows.Row, f func(table, object, subjectType string, set engine.SetRef)) {
	k := t.kept[[2]string{r.Set.Object.Type, r.Set.Relation}]
	if k.table != "" {
		f(k.table, r.Set.Object.ID, "", r.Subject)
	}
	if r.Subject.Relation == "" && (k.linked || setrows.IsDerived(r.Set.Relation)) {
		f("members", r.Subject.Object.ID, r.Subject.Object.Type, r.Set)
	}
}

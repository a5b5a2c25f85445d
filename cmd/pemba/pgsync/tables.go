// Package pgsync keeps the rows of permission sets in tables of a PostgreSQL database,
// so that applications join them. docs/permission-sets.md has the tables and the query.
//
// The members of sets that others link to are in one table. Each followed permission has
// a table of its own, with what is in it: other sets, and single subjects, which count
// as sets of one. Sets have numbers, so that the tables are small.
package pgsync

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/pemba-authz/pemba/cmd/pemba/setrows"
	"github.com/pemba-authz/pemba/engine"
)

// format is that of the tables; one that is greater was made by a newer program.
const format = 2

// Tables are the tables in one schema of a database. They belong to one writer.
type Tables struct {
	setrows.Followed
	schema string
	conn   *pgx.Conn
	kept   map[[2]string]kept // by the type of a set's object and the relation
}

// kept says where the rows of some sets stand.
type kept struct {
	table  string // of what is in them, if they are followed
	linked bool   // their members are kept too
}

// Lost reports whether an error is one that may be over soon: the database is gone, or
// starting.
func Lost(err error) bool {
	said := (*pgconn.PgError)(nil)
	if errors.As(err, &said) {
		return strings.HasPrefix(said.Code, "08") || strings.HasPrefix(said.Code, "57P")
	}
	connecting := (*pgconn.ConnectError)(nil)
	return errors.As(err, &connecting) || pgconn.SafeToRetry(err) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, net.ErrClosed)
}

// Open connects, and waits until no other writer has the tables. waiting is called when
// that takes a while.
func Open(ctx context.Context, url, schema string, waiting func()) (*Tables, error) {
	config, err := pgx.ParseConfig(url)
	if err != nil {
		return nil, fmt.Errorf("the address of the database: %w", err)
	}
	config.RuntimeParams["application_name"] = "pemba sync"
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	t := &Tables{schema: schema, conn: conn}
	var mine bool
	err = conn.QueryRow(ctx, "SELECT pg_try_advisory_lock(hashtext($1))", "pemba sync "+schema).Scan(&mine)
	if err == nil && !mine {
		waiting()
		_, err = conn.Exec(ctx, "SELECT pg_advisory_lock(hashtext($1))", "pemba sync "+schema)
	}
	if err != nil {
		return nil, errors.Join(err, t.Close())
	}
	return t, nil
}

// Keep implements setrows.Target.
func (t *Tables) Keep(f setrows.Followed) {
	t.Followed, t.kept = f, map[[2]string]kept{}
	put := func(set string, change func(*kept)) {
		object, relation, _ := strings.Cut(set, "#")
		k := t.kept[[2]string{object, relation}]
		change(&k)
		t.kept[[2]string{object, relation}] = k
	}
	for i := range f.Roots {
		put(f.Roots[i].Set, func(k *kept) { k.table = TableOf(f.Roots[i].Set) })
	}
	for set, linked := range f.Linked {
		put(set, func(k *kept) { k.linked = linked })
	}
}

// Close ends the connection, and gives the tables to the next writer.
func (t *Tables) Close() error { return t.conn.Close(context.Background()) }

// name returns the quoted name of a table in the schema.
func (t *Tables) name(table string) string { return pgx.Identifier{t.schema, table}.Sanitize() }

// longestName is how long a table's name may be, with room for what is appended to it.
// PostgreSQL would cut a longer one without a word.
const longestName = 55

// TableOf returns the name of the table of a followed set: document_view for
// document#view.
func TableOf(set string) string {
	name := strings.NewReplacer("#", "_", "/", "_").Replace(set)
	if len(name) > longestName || slices.Contains([]string{"sets", "members", "sync"}, name) {
		sum := sha256.Sum256([]byte(set))
		name = fmt.Sprintf("%s_%x", name[:min(len(name), longestName-9)], sum[:4])
	}
	return name
}

// Position returns the revision of the tables. ok is false if there are none, or if they
// are of something else and have to be made anew.
func (t *Tables) Position(ctx context.Context) (p setrows.Position, ok bool, err error) {
	var follow string
	var found int
	err = t.conn.QueryRow(ctx, "SELECT format, follow, revision, token, at FROM "+t.name("sync")).Scan(&found, &follow, &p.Revision, &p.Token, &p.Time)
	missing := (*pgconn.PgError)(nil)
	switch {
	case errors.As(err, &missing) && (missing.Code == "42P01" || missing.Code == "3F000"), errors.Is(err, pgx.ErrNoRows): // no table, no schema
		return p, false, nil
	case err != nil:
		return p, false, err
	case found > format:
		return p, false, fmt.Errorf("the tables in %s have format %d, which a newer pemba made; this one knows formats up to %d", t.schema, found, format)
	}
	return p, found == format && follow == t.Follow, nil
}

// Apply brings the tables to a revision, in one transaction.
func (t *Tables) Apply(ctx context.Context, rows []setrows.Row, p setrows.Position) error {
	return pgx.BeginFunc(ctx, t.conn, func(tx pgx.Tx) error {
		batch := &pgx.Batch{}
		for part := range slices.Chunk(setrows.Latest(rows), 10_000) {
			t.queue(batch, part)
		}
		t.queuePosition(batch, p)
		return tx.SendBatch(ctx, batch).Close()
	})
}

func (t *Tables) queuePosition(b *pgx.Batch, p setrows.Position) {
	b.Queue("DELETE FROM " + t.name("sync"))
	b.Queue("INSERT INTO "+t.name("sync")+" (format, follow, revision, token, at) VALUES ($1, $2, $3, $4, $5)", format, t.Follow, p.Revision, p.Token, p.Time)
}

// columns are the values of some rows for one table, column by column.
type columns struct {
	object, typ, id, relation []string // object is the row's own; the others name the set that is joined
	subjectType               []string // of members
	states                    []int16
}

func (c *columns) add(object, subjectType string, set engine.SetRef, state engine.State) {
	c.object, c.subjectType = append(c.object, object), append(c.subjectType, subjectType)
	c.typ, c.id, c.relation = append(c.typ, set.Object.Type), append(c.id, set.Object.ID), append(c.relation, set.Relation)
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
			b.Queue("INSERT INTO "+t.name("sets")+" (type, object_id, relation) SELECT DISTINCT * FROM unnest($1::text[], $2::text[], $3::text[]) ON CONFLICT DO NOTHING", c.typ, c.id, c.relation)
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
		own, columns = " AND x.type = r.subject_type", "type, id, set_id"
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
	if r.Subject.Relation == "" && k.linked {
		f("members", r.Subject.Object.ID, r.Subject.Object.Type, r.Set)
	}
}

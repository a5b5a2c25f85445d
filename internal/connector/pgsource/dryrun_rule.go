package pgsource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// parsedQuery stands in for the view of a rule.
type parsedQuery struct {
	tree      *node
	relations []string // that the query itself names
	keyword   string   // see connectionKeyword
}

// queryParser checks rules as setup does, but without creating their views. Any role can have
// PostgreSQL send the parse tree of a statement as a notice, in the form in which it stores a view.
type queryParser struct {
	*installer
	tree string // of the last statement
}

func (p *queryParser) notice(_ *pgconn.PgConn, n *pgconn.Notice) {
	if n.Message == "parse tree:" {
		p.tree = n.Detail
	}
}

// checkRule is the counterpart of addRule. It proves no keys, which needs the source's functions.
func (p *queryParser) checkRule(ctx context.Context, r *rule) error {
	// The role may be unable to read the installed rules. Where the document does not tell either, it warns.
	unchanged := len(p.doc.Queries) == 0 || slices.Contains(p.doc.Queries, r.digest())
	r.written.accepted = unchanged && slices.Contains(p.doc.Owns, r.Gives)
	var tables []dependency
	err := p.checkGives(r)
	if err == nil && r.written.short {
		r.Query, err = p.shortQuery(ctx, r.written)
	}
	if err == nil {
		err = p.parse(ctx, r)
	}
	if err == nil {
		tables, err = p.analyze(ctx, r)
	}
	if err == nil {
		err = p.checkAnalyzed(ctx, r)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", r.written.place, err)
	}
	_, err = p.checkEntries(ctx, r, tables)
	return err
}

// parse sets the tree and the columns of a rule, without running its query.
func (p *queryParser) parse(ctx context.Context, r *rule) error {
	r.parsed = &parsedQuery{}
	p.tree = ""
	var statement *pgconn.StatementDescription
	err := p.trial(ctx, func() error {
		_, err := p.tx.Exec(ctx, "SET LOCAL client_min_messages = log; SET LOCAL debug_pretty_print = off; SET LOCAL debug_print_parse = on")
		if err != nil {
			return err
		}
		statement, err = p.tx.Conn().PgConn().Prepare(ctx, "", "SELECT * FROM "+p.from(r), nil)
		r.parsed.tree = parseNodeTree(p.tree)
		return err
	})
	if err != nil {
		return err
	}
	if r.parsed.tree == nil {
		return errors.New("the server sent no parse tree for the query; connect without a proxy that drops notices")
	}
	r.Columns = map[string]string{}
	for _, field := range statement.Fields {
		var family string
		if err := p.tx.QueryRow(ctx, "SELECT "+typeFamily+" WHERE t.oid = $1", field.DataTypeOID).Scan(&family); err != nil {
			return err
		}
		r.Columns[field.Name] = family
	}
	return p.tx.QueryRow(ctx, "SELECT ARRAY(SELECT unnest($1::bigint[])::regclass::text)", r.parsed.tree.numbers("relid")).Scan(&r.parsed.relations)
}

// analyze is the counterpart of installer.analyze.
func (p *queryParser) analyze(ctx context.Context, r *rule) (tables []dependency, _ error) {
	if err := r.checkColumns(); err != nil {
		return nil, err
	}
	var reads []dependency
	function := dependency{Unfit: mutableFunction}
	err := p.tx.QueryRow(ctx, `SELECT oid::regprocedure::text FROM pg_proc WHERE provolatile <> 'i' AND pronamespace <> 'pg_catalog'::regnamespace
		AND oid = ANY ($1::bigint[]::oid[])`, r.parsed.tree.numbers("funcid", "opfuncid", "aggfnoid", "winfnoid")).Scan(&function.Name)
	if !errors.Is(err, pgx.ErrNoRows) {
		return nil, cmp.Or(err, function.checkObservable())
	}
	for _, name := range r.parsed.relations {
		found, err := dependencies(ctx, p.tx, name)
		if err != nil {
			return nil, err
		}
		reads = append(reads, found...)
	}
	for _, d := range reads {
		if err := d.checkObservable(); err != nil {
			return nil, err
		}
		if d.Definition == "" && !slices.ContainsFunc(tables, func(t dependency) bool { return t.OID == d.OID }) {
			tables = append(tables, d)
		}
		r.Unstable = cmp.Or(r.Unstable, unstableFunction(d.Definition))
		r.parsed.keyword = cmp.Or(r.parsed.keyword, findKeyword(d.Definition))
	}
	// A plan spells functions as the definition of a view does.
	rows, _ := p.tx.Query(ctx, "EXPLAIN (VERBOSE, COSTS off) SELECT * FROM "+p.from(r)) // CollectRows returns the error
	plan, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return nil, err
	}
	r.Unstable = cmp.Or(r.Unstable, unstableFunction(strings.Join(plan, "\n")))
	r.parsed.keyword = cmp.Or(r.parsed.keyword, findKeyword(strings.Join(plan, "\n")))
	r.Expiration, _, err = p.traceExpiration(ctx, r)
	return tables, err
}

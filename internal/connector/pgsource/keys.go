package pgsource

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
)

// The keys of a table are proved by PostgreSQL's planner. It plans the rule for one unknown
// resource and subject. If it filters a scan by "expression = that resource", no row with another
// value of the expression can affect the resource. A table without such a filter may be joined to
// one that has it. These settings make every condition appear as the filter of a scan or join.
const provingSettings = `SELECT set_config(name, CASE name WHEN 'search_path' THEN 'pg_catalog'
	WHEN 'max_parallel_workers_per_gather' THEN '0' ELSE 'off' END, true) FROM pg_settings WHERE name IN
	('search_path', 'max_parallel_workers_per_gather', 'constraint_exclusion', 'jit', 'quote_all_identifiers')
	OR name ~ '^enable_(index|bitmap|tid|hashjoin|mergejoin|partition|self_join)'`

var idColumns = [2]string{"resource", "subject"}

// proveKeys returns the watches that cover every change to a rule's tables.
func (in *installer) proveKeys(ctx context.Context, r *rule, tables []dependency) (watches []watch, _ error) {
	p := &plan{tables: tables}
	exact := !slices.ContainsFunc(tables, func(d dependency) bool { return d.Nondeterministic || d.Collated })
	err := in.trial(ctx, func() error {
		var plans []struct{ Plan planNode }
		if _, err := in.tx.Exec(ctx, provingSettings); err != nil {
			return err
		}
		if err := in.tx.QueryRow(ctx, "EXPLAIN (VERBOSE, COSTS off, FORMAT json) "+in.probeSQL(r, exact)).Scan(&plans); err != nil {
			return err
		}
		p.add(plans[0].Plan)
		for _, s := range p.scans {
			in.proveByFilter(ctx, s)
		}
		for progress := exact; progress; {
			progress = slices.ContainsFunc(p.joins, func(j join) bool {
				return j.dependent.watch == nil && j.driver.watch != nil && !p.ambiguous(j.dependent) && !p.ambiguous(j.driver) && in.proveByJoin(ctx, j)
			})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for i := range tables {
		found, complete := p.watchesOf(&tables[i])
		if !complete {
			found, err = in.watchUnproved(ctx, r, tables[i].Name, found)
		}
		if err != nil {
			return nil, err
		}
		watches = append(watches, found...)
	}
	return watches, nil
}

// watchesOf returns the proved watches of a table, and whether they cover every use of it.
func (p *plan) watchesOf(t *dependency) (watches []watch, complete bool) {
	complete = true
	for _, s := range p.scans {
		switch {
		case s.table != t:
		case s.watch == nil:
			complete = false
		case !slices.Contains(watches, *s.watch):
			watches = append(watches, *s.watch)
		}
	}
	return watches, complete && watches != nil
}

// probeSQL compares the ids by an equality under which equal values have the same text.
func (s *Source) probeSQL(r *rule, exact bool) string {
	var conditions []string
	for _, column := range idColumns {
		family := r.Columns[column]
		collation := ""
		if family == "" {
			continue
		} else if family != "bigint" && family != "uuid" && !exact {
			collation = ` COLLATE "C"`
		}
		left := column
		if family != "bigint" && family != "uuid" && family != "bpchar" {
			left = column + "::text"
			family = "text"
		}
		conditions = append(conditions, s.sql("%s%s = @.any_%s(NULL::%s)", left, collation, column, family))
	}
	return "SELECT * FROM " + s.view(r) + " WHERE " + strings.Join(conditions, " AND ")
}

func (in *installer) proveByFilter(ctx context.Context, s *scan) {
	w := watch{Table: s.table.Name}
	for _, sides := range equalities(s.filter) {
		for i, column := range idColumns {
			if key := s.own(sides[0]); key != "" && strings.HasPrefix(sides[1].String(), in.sql("@.any_%s(", column)) && in.typeOf(ctx, s.table.Name, key) != "" {
				w.Keys[i] = key
				w.Gives[i] = true
				s.watch = &w
			}
		}
	}
}

// proveByJoin uses up to two of the join's equalities.
func (in *installer) proveByJoin(ctx context.Context, j join) bool {
	driver := j.driver.watch
	w := watch{Table: j.dependent.table.Name, Gives: driver.Gives}
	var matched []string
	for _, sides := range equalities(j.condition) {
		key := j.dependent.own(sides[0])
		other := j.driver.own(sides[1])
		if n := len(matched); n < len(w.Keys) && plainColumn.MatchString(key) && plainColumn.MatchString(other) && infallible(other) {
			if family := in.typeOf(ctx, w.Table, key); slices.Contains([]string{"text", "bigint", "uuid", "bpchar"}, family) {
				w.Keys[n] = key
				w.Types[n] = family
				matched = append(matched, other)
			}
		}
	}
	// Find also evaluates the driver's keys on rows that the query excludes.
	if matched == nil || !infallible(driver.Keys[0]) || !infallible(driver.Keys[1]) {
		return false
	}
	selected := []string{cmp.Or(driver.Keys[0], "NULL"), cmp.Or(driver.Keys[1], "NULL")}
	if driver.Joins > 0 && driver.Keys[1] == "" {
		selected = selected[:1]
	}
	w.Find = driver.Find + fmt.Sprintf("SELECT %s FROM %s %s WHERE (%s) IN (", strings.Join(selected, ", "), driver.Table, rowAlias, strings.Join(matched, ", "))
	w.Joins = driver.Joins + 1
	j.dependent.watch = &w
	return true
}

// typeOf returns the type family of an expression on a table's row, or "" if it is invalid.
func (in *installer) typeOf(ctx context.Context, table, x string) (family string) {
	_ = in.trial(ctx, func() error { // any failure leaves the key unproved
		return in.tx.QueryRow(ctx, fmt.Sprintf("SELECT %s WHERE t.oid = pg_typeof((SELECT %s\nFROM %s %s LIMIT 0))", typeFamily, x, table, rowAlias)).Scan(&family)
	})
	return family
}

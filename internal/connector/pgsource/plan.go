package pgsource

import (
	"regexp"
	"slices"
	"strings"
)

// planNode is a node of EXPLAIN's output.
type planNode struct {
	Type         string `json:"Node Type"`
	Role         string `json:"Parent Relationship"`
	Join         string `json:"Join Type"`
	JoinFilter   string `json:"Join Filter"`
	Relation     string `json:"Relation Name"`
	GroupingSets any    `json:"Grouping Sets"`

	Schema, Alias, Filter string
	Plans                 []planNode
}

// scan is one use of a table by a query. Its watch is nil unless its keys are proved.
type scan struct {
	table         *dependency
	alias, filter string
	grouped       bool // its rows are compared with each other
	watch         *watch
}

// join says that a row of one scan matters only together with the rows of another for which a
// condition holds.
type join struct {
	dependent, driver *scan
	condition         string
}

// plan is the scans and joins of a query.
type plan struct {
	tables []dependency
	scans  []*scan
	joins  []join
	others []string // the aliases of subqueries and functions
}

// add returns the scans below a node whose rows affect only the output rows that carry their columns.
func (p *plan) add(n planNode) (local []*scan) {
	first := len(p.scans)
	below := map[string][]*scan{}
	for _, child := range n.Plans {
		below[child.Role] = append(below[child.Role], p.add(child)...)
	}
	if slices.Contains([]string{"Aggregate", "Group", "Unique", "WindowAgg", "SetOp"}, n.Type) {
		for _, s := range p.scans[first:] {
			s.grouped = true
		}
	}
	if n.Relation == "" {
		p.others = append(p.others, n.Alias)
	}
	outer, inner := below["Outer"], below["Inner"]
	switch n.Type {
	case "Nested Loop":
		for _, o := range outer {
			for _, i := range inner {
				p.joins = append(p.joins, join{i, o, n.JoinFilter})
				if n.Join == "Inner" || n.Join == "Semi" {
					p.joins = append(p.joins, join{o, i, n.JoinFilter})
				}
			}
		}
		return append(outer, inner...)
	case "Materialize", "Sort", "Result", "Aggregate", "Group":
		if n.GroupingSets == nil {
			return outer
		}
	case "Append":
		if !slices.ContainsFunc(n.Plans, func(m planNode) bool { return m.Type != "Seq Scan" }) && len(p.scans)-first == len(n.Plans) {
			return p.mergePartitions(first)
		}
	}
	for i := range p.tables {
		if slices.Contains(p.tables[i].Partitions, n.Schema+"."+n.Relation) {
			local = append(local, &scan{table: &p.tables[i], alias: n.Alias, filter: n.Filter})
		}
	}
	p.scans = append(p.scans, local...)
	return local
}

// mergePartitions replaces the last scans by one of their parent, if they are alike.
func (p *plan) mergePartitions(first int) []*scan {
	var parent *scan
	for _, s := range p.scans[first:] {
		alias, numbered := strings.CutSuffix(strings.TrimRight(s.alias, "0123456789"), "_")
		filter, _ := tokenize(s.filter).requalify(s.alias, identifier(alias))
		merged := &scan{table: s.table, alias: alias, filter: filter}
		if !numbered || len(s.table.Partitions) == 1 || (parent != nil && *parent != *merged) {
			return nil
		}
		parent = merged
	}
	if parent == nil {
		return nil
	}
	p.scans = append(p.scans[:first], parent)
	return []*scan{parent}
}

// ambiguous reports whether a join's condition may mean another scan by this one's alias.
func (p *plan) ambiguous(s *scan) bool {
	return slices.Contains(p.others, s.alias) || slices.ContainsFunc(p.scans, func(o *scan) bool { return o != s && o.alias == s.alias })
}

// rowAlias qualifies the columns in a watch.
const rowAlias = "pemba_row"

// plainColumn matches a column with at most one cast, which is NULL whenever the column is.
var plainColumn = regexp.MustCompile(`^\(?` + rowAlias + `\.(\w+|"[^"]+")(\)::[a-z ]+)?$`)

// equatesTexts reports whether equal values of a type may have different texts. The planner moves
// a condition on the text below a grouping, although the other rows of the group matter too.
func (d *dependency) equatesTexts(family string) bool {
	return family == "numeric" || strings.HasSuffix(family, ".citext") || ((d.Nondeterministic || d.Collated) && (family == "text" || family == "bpchar"))
}

// own returns an expression in terms of rowAlias, or "" unless it is a function of the row that
// no setting of the application's session can change.
func (s *scan) own(x expression) string {
	text, columns := x.requalify(s.alias, rowAlias)
	// A plan omits collations, and the names of aliased columns are not the table's.
	if s.table.Aliased || (s.table.Collated && !plainColumn.MatchString(text)) {
		return ""
	}
	if len(columns) == 0 || slices.Contains(x, "$") || slices.ContainsFunc(columns, func(c string) bool {
		family := s.table.Types[c]
		return (s.grouped && s.table.equatesTexts(family)) || (!isIDType(family) && !slices.Contains([]string{"bool", "numeric", "jsonb"}, family))
	}) {
		return ""
	}
	return text
}

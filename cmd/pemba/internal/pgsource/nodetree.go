package pgsource

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// node is a value in the text of a pg_node_tree, which is how PostgreSQL stores a view. Unlike the
// view's definition, it shows the type of each expression and the function of each cast. Its
// methods accept nil, which stands for anything that is missing.
type node struct {
	text   string           // an atom, or the kind of a structure, such as FUNCEXPR
	fields map[string]*node // of a structure
	items  []*node          // of a list, or the values of the fields
}

var nodeToken = regexp.MustCompile(`(?s)[(){}]|(?:\\.|[^(){} \t\n\\])+`)

func parseNodeTree(text string) *node {
	stack := []*node{{}}
	var field string // that awaits its value
	for _, token := range nodeToken.FindAllString(text, -1) {
		parent := stack[len(stack)-1]
		switch {
		case token == ")" || token == "}":
			stack = stack[:max(len(stack)-1, 1)]
		case parent.fields != nil && parent.text == "":
			parent.text = token
		case parent.fields != nil && field == "" && strings.HasPrefix(token, ":"):
			field = token[1:]
		default:
			n := &node{}
			switch token {
			case "{":
				n.fields = map[string]*node{}
				stack = append(stack, n)
			case "(":
				stack = append(stack, n)
			default:
				n.text = token
			}
			if field != "" {
				parent.fields[field] = n
			}
			parent.items = append(parent.items, n)
			field = ""
		}
	}
	return stack[0].item(1)
}

func (n *node) String() string {
	if n == nil {
		return ""
	}
	return n.text
}

func (n *node) field(name string) *node {
	if n == nil {
		return nil
	}
	return n.fields[name]
}

// number returns 0 unless the field is a number.
func (n *node) number(field string) int {
	i, _ := strconv.Atoi(n.field(field).String())
	return i
}

func (n *node) list() []*node {
	if n == nil {
		return nil
	}
	return n.items
}

// numbers returns the distinct values of some fields anywhere in a tree.
func (n *node) numbers(fields ...string) (all []int) {
	for _, field := range fields {
		if i := n.number(field); i != 0 {
			all = append(all, i)
		}
	}
	for _, item := range n.list() {
		all = append(all, item.numbers(fields...)...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// item counts from 1, as the references in a tree do.
func (n *node) item(i int) *node {
	if i < 1 || i > len(n.list()) {
		return nil
	}
	return n.items[i-1]
}

// resultType returns the oid of an expression's type, or 0 for a constant or an unusual expression.
func (n *node) resultType() int {
	for _, field := range []string{"vartype", "funcresulttype", "opresulttype", "resulttype", "coalescetype", "casetype", "minmaxtype", "aggtype", "wintype"} {
		if oid := n.number(field); oid != 0 {
			return oid
		}
	}
	if n.String() == "SUBLINK" {
		return n.field("subselect").output(1).resultType()
	}
	return 0
}

// output returns the expression of a query's nth column.
func (n *node) output(column int) *node { return n.field("targetList").item(column).field("expr") }

package pgsource

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"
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

// renamedKinds maps the names of PostgreSQL 14 to the later ones, for the kinds that this package examines.
var renamedKinds = map[string]string{"ROW": "ROWEXPR", "WHEN": "CASEWHEN"}

func parseNodeTree(text string) *node {
	stack := []*node{{}}
	var field string // that awaits its value
	for _, token := range nodeToken.FindAllString(text, -1) {
		parent := stack[len(stack)-1]
		switch {
		case token == ")" || token == "}":
			stack = stack[:max(len(stack)-1, 1)]
		case parent.fields != nil && parent.text == "":
			parent.text = cmp.Or(renamedKinds[token], token)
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

// valueType is resultType for more kinds of expression, including constants.
func (n *node) valueType() int {
	switch n.String() {
	case "TARGETENTRY":
		return n.field("expr").valueType()
	case "JSONCONSTRUCTOREXPR":
		return pgtype.JSONOID
	case "SUBLINK":
		if n.number("subLinkType") < expressionSublink {
			return pgtype.BoolOID
		}
	}
	return cmp.Or(n.resultType(), n.number("consttype"), n.number("array_typeid"), n.number("row_typeid"), n.number("refrestype"), n.number("typeId"))
}

// expressionSublink is the first type of subquery that is no test, such as EXISTS or IN.
const expressionSublink = 4

// arguments returns the operands of a call, an operator, a cast through text or a constructor.
func (n *node) arguments() []*node {
	switch n.String() {
	case "COERCEVIAIO":
		return []*node{n.field("arg")}
	case "FUNCEXPR", "OPEXPR", "AGGREF", "WINDOWFUNC", "ROWEXPR", "JSONCONSTRUCTOREXPR":
		return slices.DeleteFunc(slices.Clone(n.field("args").list()), (*node).isJunk)
	}
	return nil
}

// isJunk reports whether an entry of a target list only serves for sorting or grouping.
func (n *node) isJunk() bool { return n.field("resjunk").String() == "true" }

// constantBytes returns the value of a constant as the server has it in memory, or nil.
func (n *node) constantBytes() (value []byte) {
	start := slices.IndexFunc(n.list(), func(item *node) bool { return item.String() == "[" })
	if n.String() != "CONST" || start < 0 {
		return nil
	}
	for _, item := range n.items[start+1:] {
		if b, err := strconv.Atoi(item.text); err == nil {
			value = append(value, byte(b))
		}
	}
	return value
}

// constantText returns the value of a text or of a literal without a type, or "".
func (n *node) constantText() string {
	const header = 4
	value := n.constantBytes()
	switch {
	case n.number("consttype") == pgtype.UnknownOID:
		return strings.TrimSuffix(string(value), "\x00")
	case n.number("consttype") == pgtype.TextOID && len(value) >= header:
		return string(value[header:])
	}
	return ""
}

// output returns the expression of a query's nth column.
func (n *node) output(column int) *node { return n.field("targetList").item(column).field("expr") }

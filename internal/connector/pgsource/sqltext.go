package pgsource

import (
	"regexp"
	"slices"
	"strings"
)

// expression is the tokens of an expression as PostgreSQL prints it, which is with parentheses
// around every operator.
type expression []string

var sqlToken = regexp.MustCompile(`(?s)'(?:[^']|'')*'|"(?:[^"]|"")*"|\w+|[-+*/<>=~!@#%^&|?]+|.`)

func tokenize(text string) expression { return sqlToken.FindAllString(text, -1) }

func (x expression) String() string { return strings.Join(x, "") }

// split returns the operands of an operator at the top level, or only x if it has another form.
func (x expression) split(operator string) (operands []expression) {
	depth, start := 0, 1
	for i, token := range x {
		switch token {
		case "(":
			depth++
		case ")":
			depth--
		case operator:
			if depth == 1 {
				operands = append(operands, x[start:i-1])
				start = i + 2
			}
		}
		if depth == 0 && (i < len(x)-1 || operands == nil) {
			return []expression{x}
		}
	}
	if operands != nil {
		operands = append(operands, x[start:len(x)-1])
	}
	return operands
}

// equalities returns the conjuncts of the form a = b, in both directions.
func equalities(condition string) (pairs [][2]expression) {
	for _, conjunct := range tokenize(condition).split("AND") {
		if sides := conjunct.split("="); len(sides) == 2 {
			pairs = append(pairs, [2]expression{sides[0], sides[1]}, [2]expression{sides[1], sides[0]})
		}
	}
	return pairs
}

func unquote(name string) string {
	if !strings.HasPrefix(name, `"`) {
		return name
	}
	return strings.ReplaceAll(name[1:len(name)-1], `""`, `"`)
}

// requalify replaces an alias in the references to its columns, and returns these columns.
func (x expression) requalify(alias, with string) (text string, columns []string) {
	x = slices.Clone(x)
	for i := 0; i+2 < len(x); i++ {
		isName := (i > 0 && x[i-1] == ":") || (i+3 < len(x) && x[i+3] == "(") // of a type or function
		if x[i+1] == "." && unquote(x[i]) == alias && !isName {
			x[i] = with
			columns = append(columns, unquote(x[i+2]))
		}
	}
	return x.String(), columns
}

// infallibleParts matches columns, constants, and operations that accept every value.
var infallibleParts = regexp.MustCompile(rowAlias + `\.(\w+|"")|''(::\w+)?|::(text|bpchar|character varying)\b|` +
	`\b(lower|upper|btrim|concat|concat_ws|replace|md5|COALESCE|NULLIF)\(|\|\||->>?|\b\d+\b|[(), ]`)

// infallible reports whether an expression on rowAlias has a value for every row.
func infallible(text string) bool {
	return infallibleParts.ReplaceAllString(withoutQuoted(text), "") == ""
}

// withoutQuoted empties the strings and quoted names, so that a search finds only code.
func withoutQuoted(text string) string {
	x := tokenize(text)
	for i, token := range x {
		if token[0] == '\'' || token[0] == '"' {
			x[i] = token[:1] + token[:1]
		}
	}
	return x.String()
}

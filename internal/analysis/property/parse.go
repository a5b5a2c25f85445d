package property

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema/syntax"
)

// The functions of a statement.
const (
	implies   = "implies"
	exclusive = "exclusive"
	private   = "private"
	atMostOne = "at_most_one"
)

var arity = map[string]int{implies: 2, exclusive: 2, private: 1, atMostOne: 1}

// statement is a property or an assumption that has been parsed.
type statement struct {
	assumed  bool
	name     word
	subjects []word // types; nil for all
	function word
	operands []*expr
	pattern  word // in the operands; its text is "" if they have none
	except   []word
}

// word is a token.
type word struct {
	text   string // "" at the end
	offset int
}

// expr is an operation on x and y, or else a path.
type expr struct {
	op   byte
	x, y *expr
	path []step
}

// step is a name in a path. All but the last are the left side of an arrow.
type step struct {
	word
	all bool // the arrow that follows is .all()
}

// fault is an error at an offset of a statement's text.
type fault struct {
	offset  int
	message string
}

func (f *fault) Error() string { return f.message }

func faultAt(at word, format string, args ...any) *fault {
	return &fault{at.offset, fmt.Sprintf(format, args...)}
}

// In OpenFGA, a name can have dots and hyphens, so there a minus needs a space.
var (
	schemaTokens = regexp.MustCompile(`(?://|#).*|->|[\w*]+(?:/[\w*]+)*|\S`)
	modelTokens  = regexp.MustCompile(`(?://|#).*|->|[\w*]+(?:[-./][\w*]+)*|\S`)
	isName       = regexp.MustCompile(`^[\w*]`).MatchString
)

// maxTokens bounds the depth of a statement's expressions.
const maxTokens = 2000

// parser stops at its first fault: every later token is then the end.
type parser struct {
	tokens  []word // the last is the end
	pattern word
	fault   *fault
}

func parse(text string, openFGA bool) (*statement, *fault) {
	tokens := schemaTokens
	if openFGA {
		tokens = modelTokens
	}
	p := &parser{}
	for _, span := range tokens.FindAllStringIndex(text, maxTokens+1) {
		token := word{text[span[0]:span[1]], span[0]}
		if !strings.HasPrefix(token.text, "//") && !strings.HasPrefix(token.text, "#") { // a remark may follow
			p.tokens = append(p.tokens, token)
		}
	}
	if len(p.tokens) >= maxTokens {
		return nil, faultAt(word{}, "the statement is too long: split it, or move a part into a permission")
	}
	p.tokens = append(p.tokens, word{offset: len(text)})
	s := p.statement()
	return s, p.fault
}

func (p *parser) peek() word { return p.tokens[0] }

func (p *parser) next() word {
	token := p.peek()
	if len(p.tokens) > 1 {
		p.tokens = p.tokens[1:]
	}
	return token
}

func (p *parser) accept(text string) bool {
	if p.peek().text != text {
		return false
	}
	p.next()
	return true
}

func (p *parser) fail(at word, format string, args ...any) {
	if p.fault == nil {
		p.fault = faultAt(at, format, args...)
	}
	p.tokens = p.tokens[len(p.tokens)-1:]
}

// keywords are OpenFGA's, which a statement does not have.
var keywords = map[string]string{"or": "A + B", "and": "A & B", "but": "A - B", "from": "parent->viewer"}

func (p *parser) expected(what string) {
	found := p.peek()
	switch {
	case found.text == "":
		p.fail(found, "expected %s, but the line ends; a statement must be on one line", what)
	case keywords[found.text] != "":
		p.fail(found, "expected %s, but found %q; write it as %s", what, found.text, keywords[found.text])
	default:
		p.fail(found, "expected %s, but found %s", what, syntax.Quote(found.text))
	}
}

func (p *parser) take(text string) {
	if !p.accept(text) {
		p.expected(fmt.Sprintf("%q", text))
	}
}

func (p *parser) name(what string) word {
	if !isName(p.peek().text) {
		p.expected(what)
	}
	return p.next()
}

// names reads a list. A permission's annotation separates its types by bars.
func (p *parser) names(what string) []word {
	all := []word{p.name(what)}
	for p.accept(",") || p.accept("|") {
		all = append(all, p.name(what))
	}
	return all
}

func (p *parser) statement() *statement {
	s := &statement{assumed: p.peek().text == "assume"}
	if !p.accept("property") && !p.accept("assume") {
		p.expected(`"property" or "assume", as in: property NAME = implies(A, B)`)
	}
	s.name = p.name("the name of the statement")
	if p.accept(":") {
		s.subjects = p.names("a type of subjects")
	}
	if !p.accept("=") {
		p.expected(`"=", as in: property NAME = implies(A, B)`)
	}
	s.function = p.function(s.assumed)
	p.take("(")
	for i := range arity[s.function.text] {
		if i > 0 {
			p.take(",")
		}
		s.operands = append(s.operands, p.expr())
	}
	p.take(")")
	s.pattern = p.pattern
	if except := p.peek(); p.accept("except") {
		s.except = p.names("a permission or a pattern")
		if s.pattern.text == "" {
			p.fail(except, "except leaves out permissions of a pattern such as *, but the statement has none")
		}
	}
	if p.peek().text != "" {
		p.expected(`"except" or the end of the line`)
	}
	return s
}

func (p *parser) function(assumed bool) word {
	allowed := []string{implies, exclusive, private}
	if assumed {
		allowed = []string{implies, exclusive, atMostOne}
	}
	if !slices.Contains(allowed, p.peek().text) {
		p.expected(fmt.Sprintf("%s, %s or %s", allowed[0], allowed[1], allowed[2]))
	}
	return p.next()
}

// expr has the precedence of the schema language: "a - b & c + d" is "a - (b & (c + d))".
func (p *parser) expr() *expr { return p.chain("-&+") }

func (p *parser) chain(operators string) *expr {
	if operators == "" {
		return p.operand()
	}
	x := p.chain(operators[1:])
	for p.accept(operators[:1]) {
		x = &expr{op: operators[0], x: x, y: p.chain(operators[1:])}
	}
	return x
}

func (p *parser) operand() *expr {
	if !p.accept("(") {
		return &expr{path: p.path()}
	}
	x := p.expr()
	p.take(")")
	return x
}

// path reads a->b->c, in which an arrow may also be a.any(…) or a.all(…).
func (p *parser) path() []step {
	first := step{word: p.name("a relation or permission")}
	if strings.Contains(first.text, "*") {
		p.usePattern(first.word)
	}
	switch {
	case p.accept("->"):
		return append([]step{first}, p.path()...)
	case p.accept("."):
		first.all = p.accept("all")
		if !first.all {
			p.take("any")
		}
		p.take("(")
		rest := p.path()
		p.take(")")
		return append([]step{first}, rest...)
	}
	return []step{first}
}

func (p *parser) usePattern(pattern word) {
	if p.pattern.text == "" {
		p.pattern = pattern
	}
	if pattern.text != p.pattern.text {
		p.fail(pattern, "a statement can have one pattern, which stands for the same permission everywhere, but this one has %s and %s", p.pattern.text, pattern.text)
	}
}

// format prints an expression with a name in place of its pattern, unless that is "".
func (x *expr) format(name string) string {
	if x.path == nil {
		return x.x.formatOperand(name) + " " + string(x.op) + " " + x.y.formatOperand(name)
	}
	return formatPath(x.path, name)
}

func (x *expr) formatOperand(name string) string {
	if x.path == nil {
		return "(" + x.format(name) + ")"
	}
	return x.format(name)
}

func formatPath(path []step, name string) string {
	first := path[0].resolve(name)
	switch {
	case len(path) == 1:
		return first
	case path[0].all:
		return first + ".all(" + formatPath(path[1:], name) + ")"
	}
	return first + "->" + formatPath(path[1:], name)
}

// resolve returns the name of a step. match is the permission for which the pattern stands, or "".
func (s step) resolve(match string) string {
	if match != "" && strings.Contains(s.text, "*") {
		return match
	}
	return s.text
}

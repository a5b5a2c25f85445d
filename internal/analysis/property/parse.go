package property

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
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
	pattern  word // that selects the permissions; its text is "" if the operands have none
	isPaired bool // the operands also have another pattern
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
	all   bool   // the arrow that follows is .all()
	lead  *word  // of a pattern: the one that selects the permissions
	links []word // of (a + b)*, which follows these relations any number of times
}

// fault is an error at an offset of a statement's text.
type fault struct {
	offset  int
	message string

	// Instead of a message: a type lacks a name.
	typ  *schema.Type
	name string
}

func faultAt(at word, format string, args ...any) *fault {
	return &fault{offset: at.offset, message: fmt.Sprintf(format, args...)}
}

// In OpenFGA, a name can have dots and hyphens, so there a minus needs a space.
var (
	schemaTokens = regexp.MustCompile(`(?://|#).*|->|[\w*]+(?:[/#][\w*]+)*|\S`)
	modelTokens  = regexp.MustCompile(`(?://|#).*|->|[\w*]+(?:[-./#][\w*]+)*|\S`)
	isName       = regexp.MustCompile(`^[\w*]`).MatchString
)

// maxTokens bounds the depth of a statement's expressions.
const maxTokens = 2000

// parser stops at its first fault: every later token is then the end.
type parser struct {
	tokens []word // the last is the end
	fault  *fault

	patterns []word
	lead     word // the first pattern that no arrow precedes, or else the first
	isLocal  bool // no arrow precedes lead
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
	for s.function.text == atMostOne && p.accept(",") {
		s.operands = append(s.operands, p.expr())
	}
	p.take(")")
	s.pattern = p.lead
	s.isPaired = p.pairPatterns()
	if p.accept("except") {
		s.except = p.names("a permission, a pattern or a type")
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
	if p.peek().text == atMostOne && !assumed {
		p.fail(p.peek(), "at_most_one depends on the data, so it cannot be proved: write assume instead of property")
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
	if p.atRepetition() || !p.accept("(") {
		return &expr{path: p.path(true)}
	}
	x := p.expr()
	p.take(")")
	return x
}

// path reads a->b->c, in which an arrow may also be a.any(…), a.all(…) or (a)*->.
func (p *parser) path(isStart bool) []step {
	if p.atRepetition() {
		return append([]step{p.repetition()}, p.path(false)...)
	}
	first := step{word: p.name("a relation or permission")}
	if strings.Contains(first.text, "*") {
		first.lead = p.usePattern(first.word, isStart)
	}
	switch {
	case p.accept("->"):
		return append([]step{first}, p.path(false)...)
	case p.accept("."):
		first.all = p.accept("all")
		if !first.all {
			p.take("any")
		}
		p.take("(")
		rest := p.path(false)
		p.take(")")
		return append([]step{first}, rest...)
	}
	return []step{first}
}

// atRepetition reports whether a star follows the parentheses that begin here.
func (p *parser) atRepetition() bool {
	if p.peek().text != "(" {
		return false
	}
	end := 1 + slices.IndexFunc(p.tokens[1:], func(w word) bool { return w.text == "(" || w.text == ")" })
	return p.tokens[end].text == ")" && p.tokens[end+1].text == "*"
}

// repetition reads "(a + b)*->".
func (p *parser) repetition() step {
	s := step{word: p.next()}
	var names []string
	for len(names) == 0 || p.accept("+") {
		link := p.name("a relation")
		s.links = append(s.links, link)
		names = append(names, link.text)
	}
	s.text = "(" + strings.Join(names, " + ") + ")*"
	p.take(")")
	p.take("*")
	p.take("->")
	return s
}

// usePattern returns where the leading pattern will be, once all are read.
func (p *parser) usePattern(pattern word, isLocal bool) *word {
	if p.patterns == nil || (isLocal && !p.isLocal) {
		p.lead = pattern
		p.isLocal = isLocal
	}
	p.patterns = append(p.patterns, pattern)
	return &p.lead
}

// pairPatterns reports whether the patterns differ. Their stars then stand for the same text.
func (p *parser) pairPatterns() (isPaired bool) {
	for _, other := range p.patterns {
		if other.text == p.lead.text {
			continue
		}
		isPaired = true
		if strings.Count(other.text, "*") > 1 || strings.Count(p.lead.text, "*") > 1 {
			p.fail(other, "%s and %s cannot be paired: each needs exactly one star, as in write_* and read_*", p.lead.text, other.text)
		}
	}
	return isPaired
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

// resolve returns the name of a step. match is the permission for which the leading pattern stands, or "".
func (s step) resolve(match string) string {
	switch {
	case match == "" || s.lead == nil:
		return s.text
	case s.text == s.lead.text:
		return match
	}
	prefix, suffix, _ := strings.Cut(s.lead.text, "*")
	return strings.Replace(s.text, "*", strings.TrimSuffix(strings.TrimPrefix(match, prefix), suffix), 1)
}

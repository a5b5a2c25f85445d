package scim

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// path is the path of an attribute, such as name.givenName. It can have a filter, as in
// emails[type eq "work"].value.
type path struct {
	extension      bool // the attribute is in the enterprise extension
	attribute, sub string
	where          *filter // nil: all values
}

// filter is a condition on a resource or on one of its values (RFC 7644, 3.4.2.2). It
// also allows a form that only Entra ID uses: emails[type eq "work"].value eq
// "ada@acme.example".
type filter struct {
	operator string    // "and", "or", "not" or one of the comparisons
	parts    []*filter // the operands of "and", "or" and "not"
	path     path
	value    any
}

var comparisons = []string{"eq", "ne", "co", "sw", "ew", "gt", "ge", "lt", "le", "pr"}

const (
	maxFilter = 8_192 // bytes
	maxDepth  = 20    // nested parentheses
)

// scanner parses filters and paths.
type scanner struct {
	text  string
	at    int
	depth int
	kind  string // scimType of the errors
}

func (s *scanner) fail(format string, args ...any) error {
	return &fault{http.StatusBadRequest, s.kind, fmt.Sprintf("%.200q at byte %d: ", s.text, s.at+1) + fmt.Sprintf(format, args...)}
}

func parseFilter(text string) (*filter, error) {
	s := &scanner{text: text, kind: "invalidFilter"}
	if len(text) > maxFilter {
		return nil, s.fail("the filter has %d bytes; at most %d are allowed", len(text), maxFilter)
	}
	f, err := s.or()
	if err == nil && s.peek() != "" {
		err = s.fail("unexpected trailing input")
	}
	return f, err
}

func parsePath(text string) (path, error) {
	s := &scanner{text: text, kind: "invalidPath"}
	if len(text) > maxFilter {
		return path{}, s.fail("the path has %d bytes; at most %d are allowed", len(text), maxFilter)
	}
	p, err := s.path()
	if err == nil && s.peek() != "" {
		err = s.fail("unexpected trailing input")
	}
	return p, err
}

// peek returns the next word or symbol, or "" at the end.
func (s *scanner) peek() string {
	for s.at < len(s.text) && (s.text[s.at] == ' ' || s.text[s.at] == '\t') {
		s.at++
	}
	rest := s.text[s.at:]
	if rest == "" {
		return ""
	}
	if n := strings.IndexAny(rest, " \t()[]\""); n > 0 {
		return rest[:n]
	} else if n == 0 {
		return rest[:1]
	}
	return rest
}

// take consumes the next word or symbol if it is equal to word. It ignores case.
func (s *scanner) take(word string) bool {
	if next := s.peek(); next == "" || !strings.EqualFold(next, word) {
		return false
	}
	s.at += len(word)
	return true
}

func (s *scanner) or() (*filter, error)  { return s.chain("or", s.and) }
func (s *scanner) and() (*filter, error) { return s.chain("and", s.unit) }

func (s *scanner) chain(operator string, part func() (*filter, error)) (*filter, error) {
	first, err := part()
	if err != nil {
		return nil, err
	}
	f := &filter{operator: operator, parts: []*filter{first}}
	for s.take(operator) {
		next, err := part()
		if err != nil {
			return nil, err
		}
		f.parts = append(f.parts, next)
	}
	if len(f.parts) == 1 {
		return first, nil
	}
	return f, nil
}

func (s *scanner) unit() (*filter, error) {
	not := s.take("not")
	if !s.take("(") {
		if not {
			return nil, s.fail("expected a parenthesis after not")
		}
		return s.comparison()
	}
	inner, err := s.inner(")")
	if err != nil || !not {
		return inner, err
	}
	return &filter{operator: "not", parts: []*filter{inner}}, nil
}

// inner parses a filter in parentheses or brackets, up to the closing one.
func (s *scanner) inner(end string) (*filter, error) {
	s.depth++
	if s.depth > maxDepth {
		return nil, s.fail("parentheses are nested more than %d levels deep", maxDepth)
	}
	f, err := s.or()
	if err == nil && !s.take(end) {
		err = s.fail("%s is missing", end)
	}
	s.depth--
	return f, err
}

// path parses a path and converts its names to lower case.
func (s *scanner) path() (path, error) {
	var p path
	name := s.peek()
	if name == "" || strings.ContainsAny(name[:1], "()[]\"") {
		return p, s.fail("expected an attribute name")
	}
	s.at += len(name)
	name = strings.ToLower(name)
	if strings.EqualFold(name, userSchema) || strings.EqualFold(name, groupSchema) {
		return p, nil
	}
	if name == enterprise {
		p.extension = true
		return p, nil
	}
	var ok bool
	if name, ok = strings.CutPrefix(name, enterprise+":"); ok {
		p.extension = true
	}
	for _, schema := range []string{userSchema, groupSchema} {
		name = strings.TrimPrefix(name, strings.ToLower(schema)+":")
	}
	if strings.HasPrefix(name, "urn:") { // an attribute of an unsupported schema, which no resource has
		p.attribute = name
		return p, nil
	}
	p.attribute, p.sub, _ = strings.Cut(name, ".")
	p.extension = p.extension || p.attribute == "manager" // Entra ID omits the schema
	if !s.take("[") {
		return p, nil
	}
	var err error
	if p.where, err = s.inner("]"); err != nil {
		return p, err
	}
	if rest, ok := strings.CutPrefix(s.peek(), "."); ok {
		s.at += len(rest) + 1
		p.sub = strings.ToLower(rest)
	}
	return p, nil
}

func (s *scanner) comparison() (*filter, error) {
	p, err := s.path()
	if err != nil {
		return nil, err
	}
	f := &filter{operator: strings.ToLower(s.peek()), path: p}
	if p.where != nil && p.sub == "" && !slices.Contains(comparisons, f.operator) {
		f.operator = "pr" // emails[type eq "work"] is true if there is such a value
		return f, nil
	}
	if !slices.Contains(comparisons, f.operator) {
		return nil, s.fail("one of %s is expected", strings.Join(comparisons, ", "))
	}
	s.at += len(f.operator)
	if f.operator != "pr" {
		f.value, err = s.value()
	}
	return f, err
}

// value parses the right side of a comparison, which is a JSON value.
func (s *scanner) value() (any, error) {
	word := s.peek()
	if word != `"` {
		var value any
		if json.Unmarshal([]byte(strings.ToLower(word)), &value) != nil {
			return nil, s.fail(`a value is expected: a quoted string, a number, true, false or null`)
		}
		s.at += len(word)
		return value, nil
	}
	end := s.at + 1
	for end < len(s.text) && s.text[end] != '"' {
		if s.text[end] == '\\' {
			end++
		}
		end++
	}
	var text string
	if end >= len(s.text) || json.Unmarshal([]byte(s.text[s.at:end+1]), &text) != nil {
		return nil, s.fail("unterminated string or invalid JSON escape sequence")
	}
	s.at = end + 1
	return text, nil
}

// holds reports whether a resource, or one of its values, matches the filter.
func (f *filter) holds(a attributes) bool {
	switch f.operator {
	case "and":
		return !slices.ContainsFunc(f.parts, func(p *filter) bool { return !p.holds(a) })
	case "or":
		return slices.ContainsFunc(f.parts, func(p *filter) bool { return p.holds(a) })
	case "not":
		return !f.parts[0].holds(a)
	case "ne":
		return !slices.ContainsFunc(f.path.find(a), func(v any) bool { return compare("eq", v, f.value, f.path.exact()) })
	case "pr":
		return slices.ContainsFunc(f.path.find(a), func(v any) bool { return v != nil && v != "" })
	}
	return slices.ContainsFunc(f.path.find(a), func(v any) bool { return compare(f.operator, v, f.value, f.path.exact()) })
}

// exact reports whether comparisons of an attribute are case-sensitive.
func (p path) exact() bool {
	return p.attribute == "id" || p.attribute == "externalid" || p.attribute == "members" || p.attribute == "manager"
}

// find returns the values of a path in a resource. For a complex attribute without a
// subattribute it returns the main one: emails means emails.value.
func (p path) find(a attributes) []any {
	if p.extension {
		a, _ = a[enterprise].(attributes)
	}
	var out []any
	for _, v := range a.values(p.attribute) {
		inner, ok := v.(attributes)
		switch {
		case !ok:
			if p.sub == "" || p.sub == "value" {
				out = append(out, v)
			}
		case p.where != nil && !p.where.holds(inner):
		case p.sub != "":
			out = append(out, inner.values(p.sub)...)
		default:
			out = append(out, inner.values("value")...)
		}
	}
	return out
}

func compare(operator string, has, want any, exact bool) bool {
	if is, ok := has.(bool); ok {
		other, known := truth(want)
		return operator == "eq" && known && is == other
	}
	a, texts := has.(string)
	b, ok := want.(string)
	if !texts || !ok {
		return operator == "eq" && has == want
	}
	if at, err := time.Parse(time.RFC3339, a); err == nil {
		if other, err := time.Parse(time.RFC3339, b); err == nil {
			return ordered(operator, at.Compare(other))
		}
	}
	if !exact {
		a = strings.ToLower(a)
		b = strings.ToLower(b)
	}
	switch operator {
	case "co":
		return strings.Contains(a, b)
	case "sw":
		return strings.HasPrefix(a, b)
	case "ew":
		return strings.HasSuffix(a, b)
	}
	return ordered(operator, strings.Compare(a, b))
}

func ordered(operator string, order int) bool {
	switch operator {
	case "eq":
		return order == 0
	case "gt":
		return order > 0
	case "ge":
		return order >= 0
	case "lt":
		return order < 0
	case "le":
		return order <= 0
	}
	return false
}

// equal returns the value that an attribute must have for the filter to match, or "" if
// other values can match too. With it, a resource can be looked up instead of searching
// all.
func (f *filter) equal(attribute, sub string) string {
	switch {
	case f == nil:
		return ""
	case f.operator == "and":
		for _, p := range f.parts {
			if value := p.equal(attribute, sub); value != "" {
				return value
			}
		}
	case f.operator == "eq" && !f.path.extension && f.path.attribute == attribute && (f.path.sub == "" || f.path.sub == sub):
		value, _ := f.value.(string)
		return value
	}
	return ""
}

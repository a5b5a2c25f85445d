package validationfile

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pemba-authz/pemba/internal/format/yamlfold"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// relationshipShape also matches a relationship with one wrong or missing part, which must
// be reported like a correct one.
const relationshipShape = `[-"' ]*(?:\w[^\s#]*#\S*@|\w[\w/]*:[^\s/]\S*(?:@|[# ]\w+[@ ])[\w/]+:\S|\w[\w/]*:[^\s/]\S*#\w+$)`

var (
	relationshipStart   = regexp.MustCompile(`^` + relationshipShape)
	escapedRelationship = regexp.MustCompile(`\\n` + relationshipShape)
	relationshipComment = regexp.MustCompile(`(?:^|[\r\n])[\s\v\x{85}\pZ]*((?://|#)[^\r\n]*)`)

	// Strings and block comments are matched because // has no meaning in them.
	schemaComment   = regexp.MustCompile(`"(?:\\.|[^"\\\n])*"?|'(?:\\.|[^'\\\n])*'?|/\*(?s:.*?)(?:\*/|$)|(//[^\r\n]*)`)
	caveatCondition = regexp.MustCompile(`^(?:&&|\|\|)|(?:&&|\|\|)$`)
)

// relationshipsText returns the value of the key relationships, unless a comment hides one.
func (v *Validation) relationshipsText(n *yaml.Node) (string, bool) {
	if n.Kind == yaml.SequenceNode {
		v.Fail(v.at(n), `relationships should be text: write "relationships: |", and one relationship per line without a dash`)
		return "", false
	}
	if n.Style&(yaml.DoubleQuotedStyle|yaml.LiteralStyle) == 0 &&
		slices.ContainsFunc(relationshipComment.FindAllString(n.Value, -1), escapedRelationship.MatchString) {
		v.Fail(v.at(n), `\n ends a comment only in double quotes, so the relationship after it would be ignored: use a literal block ("relationships: |")`)
		return "", false
	}
	return v.code(n, "relationships", yamlfold.Language{Comments: relationshipComment, IsCode: relationshipStart.MatchString})
}

// schemaText returns the value of the key schema, unless a comment hides a part of it.
func (v *Validation) schemaText(n *yaml.Node) (string, bool) {
	return v.code(n, "schema", yamlfold.Language{Comments: schemaComment, IsCode: isSchemaCode})
}

// refuseStrayStatements reports the properties in YAML's own comments, which nothing would prove.
func (v *Validation) refuseStrayStatements() {
	source := strings.Join(v.lines, "\n")
	for _, c := range yamlfold.Comments(source, syntax.IsStatement) {
		v.Fail(Place{v.File, c.Line, c.Column}, "a statement in a YAML comment is not part of the schema: move it there, after //; if this comment is prose, double its marker")
	}
}

// code refuses swallowed lines instead of restoring them: an encoder that wraps a line
// that was commented out produces the same source, and restoring that could grant access.
func (v *Validation) code(n *yaml.Node, key string, language yamlfold.Language) (string, bool) {
	text, ok := v.text(n, key)
	if !ok {
		return "", false
	}
	swallowed := language.Swallowed(strings.Join(v.lines, "\n"), n)
	for _, line := range swallowed {
		v.Fail(Place{v.File, line.Number, 0}, "%s", line.Message(key))
	}
	return text, len(swallowed) == 0
}

// isSchemaCode reports whether the parser accepts a line at some position in a schema.
func isSchemaCode(line string) bool {
	line = strings.TrimSpace(schemaComment.ReplaceAllStringFunc(line, func(token string) string {
		if token[0] == '/' {
			return ""
		}
		return token
	}))
	if line == "" {
		return false
	}
	flags := "use " + strings.Join(syntax.Flags(), "\nuse ") + "\n"
	positions := []string{
		"%s",
		flags + "%s",
		flags + "%s\n}",
		flags + "%s true }",
		flags + "definition doc { %s }",
		flags + "definition doc { %s viewer }",
		flags + "definition doc { permission view = viewer %s }",
		flags + "definition doc { permission view = %s viewer }",
		flags + "definition doc { relation viewer: user %s }",
	}
	return caveatCondition.MatchString(line) || slices.ContainsFunc(positions, func(position string) bool {
		_, errs := syntax.Parse(fmt.Sprintf(position, line))
		return len(errs) == 0
	})
}

// normalizeNewlines makes a lone carriage return end a line, and thus a comment, as it
// does in a file.
func normalizeNewlines(text string) string {
	return strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
}

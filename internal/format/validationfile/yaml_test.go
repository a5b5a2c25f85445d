package validationfile

import (
	"fmt"
	"strings"
	"testing"
)

const (
	banSchema = "schema: 'definition user {} definition doc { relation banned: user }'\n"
	ban       = "doc:plan#banned@user:eve"
)

// readEveryWay reads a file as validate, an import and the console do.
func readEveryWay(blank ValidationFile, text string) map[string]*ValidationFile {
	whole := new(blank)
	whole.ReadValidation([]byte(text))
	imported := new(blank)
	if v, ok := imported.OpenValidation([]byte(text)); ok {
		v.ReadSchema()
		v.ReadRelationships()
	}
	parts, problems := Split("f", []byte(text))
	console := &ValidationFile{CompileSchema: whole.CompileSchema, Errors: problems}
	console.ReadParts(parts)
	return map[string]*ValidationFile{"validate": whole, "import": imported, "console": console}
}

// TestCommentsSwallowNothing: for every sequence of three lines in every style, a reader
// either fails or returns each relationship. It must not fail if the lines stay separate.
func TestCommentsSwallowNothing(t *testing.T) {
	blank := newSuite("f")
	kinds := []string{ban + "N", "// left", "# left", "// " + ban, ban + "N // left", ban + "N # left"}
	styles := []struct{ open, item, end string }{
		{"|-\n  ", "", ""}, {">-\n  ", "", ""}, {"'", "", "'"}, {`"`, "", `"`}, {"", "", ""}, {"\n  ", "- ", ""},
	}
	for _, style := range styles {
		for _, gap := range []string{"\n  ", "\r\n  ", "\n\n  ", "\r\n\r\n  "} {
			for n := range len(kinds) * len(kinds) * len(kinds) {
				var lines []string
				want := 0
				valid := style.open == "|-\n  " || strings.Count(gap, "\n") == 2 && strings.TrimSpace(style.open) != ""
				for i := range 3 {
					kind := kinds[n%len(kinds)]
					n /= len(kinds)
					want += strings.Count(kind, "N")
					valid = valid && !strings.Contains(kind, "N ")
					lines = append(lines, style.item+strings.ReplaceAll(kind, "N", fmt.Sprint(i)))
				}
				text := banSchema + "relationships: " + style.open + strings.Join(lines, gap) + style.end + "\n"
				for reader, s := range readEveryWay(*blank, text) {
					if failed := len(s.Errors) > 0; failed && valid || !failed && len(s.Relationships) != want {
						t.Fatalf("%s: %q: %v, %v", reader, text, s.Relationships, s.Errors)
					}
				}
			}
		}
	}
}

func TestUnreadContent(t *testing.T) {
	const folded = "schema: >-\n  definition user {}\n\n  definition doc { relation banned: user; relation viewer: user\n\n  "
	for _, c := range []struct {
		text, want string
		importable bool // only expectations are affected
	}{
		{text: "relationships: >\n  // left\n  " + ban, want: "f:4: YAML joins"},
		{text: "relationships: >\n  // left\n  doc:plan banned user:eve", want: "YAML joins"},
		{text: "x: &r >\n  // left\n  " + ban + "\nrelationships: *r", want: "YAML joins"},
		{text: `relationships: '// left\n` + ban + "'", want: "only in double quotes"},
		{text: `relationships: "// left\r` + ban + `\n` + ban + `"`, want: "appears twice"},
		{text: "relationships: >\n  // a wrapped\n  comment, see\n  https://example.com/a#b\n  //" + ban},
		{text: folded + "permission view = viewer // unless\n  - banned\n\n  }", want: "f:7: YAML joins"},
		{text: folded + "// note\n  permission view = viewer\n\n  }", want: "YAML joins"},
		{text: folded + "}\n\n  caveat hours(h int) { h > 8 // and\n  && h < 17\n\n  }", want: "YAML joins"},
		{text: folded + "// a wrapped comment on the\n  permission to view\n  documents\n  // relation old: user\n\n  }"},
		{text: folded + "/* https://example.com */\n  permission view = viewer\n\n  }"},

		{text: "relationship: " + ban, want: `did you mean "relationships"`},
		{text: "relationships_file: a.txt", want: `did you mean "relationshipsFile"`},
		{text: "assertions:\n  relationships: " + ban, want: "top level"},
		{text: "data:\n  relationships: " + ban, want: "would be ignored"},
		{"assertions:\nassertFalse:\n- " + ban, `indent it under "assertions"`, true},
		{"assertFalse: [mistyped]", `indent it under "assertions"`, true},
		{"validation:\ndoc:plan#banned: []", `indent it under "validation"`, true},
		{"assertions:\n  validation:\n    doc:plan#banned: []", "top level", true},
		{"assertions:\n  denied:\n  - " + ban + ` with {"a": 1}`, "would be ignored", true},
		{"assertions:\n  assertFals: " + ban, "did you mean", true},
		{"assertions:\n  assertTrue: &a\n  - " + ban + "\n  denied: *a", "would be ignored", true},
		{"assertions:\n  <<: {assertFalse: ['" + ban + "']}", "merge keys", true},
		{"tests:\n- deny:\n  - " + ban, "would be ignored", true},
		{"description: |\n  assertFalse:\n  - " + ban, "would be ignored", true},
		{text: "description: " + ban + " is a ban\ntags: &t [a, *t]\nassertFalse: []\nabout: {relationships: two bans}"},
		{text: "shared: {relationships: &r '" + ban + "'}\nrelationships: *r"},
	} {
		if !strings.HasPrefix(c.text, "schema:") {
			c.text = banSchema + c.text
		}
		for reader, s := range readEveryWay(*newSuite("f"), c.text) {
			want := c.want
			if want == "" || c.importable && reader == "import" {
				want = "errors: []"
			}
			if got := fmt.Sprint("errors: ", s.Errors); !strings.Contains(got, want) {
				t.Errorf("%s: %q: got %s, want %s", reader, c.text, got, want)
			}
		}
	}
}

func TestAssertionsFromAnchors(t *testing.T) {
	s := newSuite("f")
	s.ReadValidation([]byte(banSchema + "shared:\n- &one " + ban + "\n- &list [*one]\nassertions: {assertFalse: *list}"))
	if len(s.Errors) > 0 || len(s.Claims) != 1 {
		t.Errorf("%v, %v", s.Claims, s.Errors)
	}
}

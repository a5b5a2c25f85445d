package relationshipcmd

import (
	"bufio"
	"fmt"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/textfile"
)

// describeRecords returns the line and the resource's id of each relationship, and then any error.
func describeRecords(text string) string {
	in := bufio.NewReaderSize(iotest.OneByteReader(textfile.NewReader(strings.NewReader(text))), cli.MaxLine)
	if cli.StartsValidation(in) {
		return "a validation file"
	}
	var found []string
	for l, err := range readRecords(in, nil) {
		if err != nil {
			found = append(found, err.Error())
			break
		}
		r, err := backup.ParseLine(l.Text)
		if err != nil {
			found = append(found, l.Fault(err).Error())
			break
		}
		found = append(found, fmt.Sprintf("%d:%s", l.Number, r.Resource.ID))
	}
	return strings.Join(found, " ")
}

func TestReadRecordsAsEdited(t *testing.T) {
	const (
		a    = "- resource: doc:a\n  relation: viewer\n  subject: user:eve\n"
		b    = "- resource: doc:b\n  relation: viewer\n  subject: user:eve\n"
		json = `{"resource":"doc:a","relation":"viewer","subject":"user:eve"}`
	)
	indented := func(text string) string {
		return "  " + strings.TrimRight(strings.ReplaceAll(text, "\n", "\n  "), " ")
	}
	for _, c := range []struct{ name, text, want string }{
		{"export", a + b, "1:a 4:b"},
		{"no final newline", strings.TrimSpace(a + b), "1:a 4:b"},
		{"blank lines", "\n \t\n" + a + "\n" + b, "3:a 7:b"},
		{"start", "---\n" + a + b, "2:a 5:b"},
		{"comments", "# schema: x\n  # y\n--- # z\n# a\n" + a + "# b\n" + b + "# end", "5:a 9:b"},
		{"directives", "%YAML 1.2\n%TAG ! tag:example.com,2000:\n---\n" + a + b + "...\n", "4:a 7:b"},
		{"end", a + b + "... # end\n# really\n", "1:a 4:b"},
		{"documents", "---\n" + a + "...\n%YAML 1.2\n---\n" + indented(b+a) + "---\n", "2:a 8:b 11:a"},
		{"indented", "---\n" + indented(a+b), "2:a 5:b"},
		{"sorted keys", "- caveat: c\n  context:\n    v:\n    - 1\n  relation: viewer\n  resource: doc:a\n  subject: user:eve\n" + b, "1:a 8:b"},
		{"dash alone", "-\n " + a[1:] + b, "1:a 5:b"},
		{"flow", "- " + json + "\n" + b, "1:a 2:b"},
		{"empty", "# none\n---\n[] # yet\n...\n", ""},
		{"CSV", "# admins\n\nresource,relation,subject\ndoc:a,viewer,user:eve\n", "4:a"},
		{"table", "# admins\nRESOURCE RELATION SUBJECT CAVEAT\ndoc:a viewer user:eve\n", "3:a"},
		{"JSON", "# admins\n[\n" + json + "\n]\n", "3:a"},
		{"text", "# admins\ndoc:a#viewer@user:eve\n", "2:a"},
		{"validation", "---\nrelationships: |\n  doc:a#viewer@user:eve\n", "a validation file"},

		{"psql", " resource | relation | subject\n----------+----------+---------\n doc:a | viewer | user:eve\n", "line 2: this line of dashes …"},
		{"Markdown", "| resource | relation | subject |\n|:--|---|---|\n| doc:a | viewer | user:eve |\n", "line 2: this line of dashes …"},
		{"SQLite", "resource  relation  subject\n--------  --------  -------\ndoc:a  viewer  user:eve\n", "line 2: this line of dashes …"},
		{"bad value", "# x\n---\n" + a + "- resource: doc:b\n", `3:a line 6: "relation" is missing…`},
		{"bad syntax", "# x\n---\n" + a + b + "  caveat: a: b\n", "3:a line 9: not YAML: …"},
		{"outdented field", "---\n" + indented(a) + "expires: 2030-01-01T00:00:00Z\n", "line 5: not YAML: …"},
		{"text after the end", a + "...\n" + json + "\n", "line 4: not YAML: …"},
		{"text after an empty list", "---\n[]\n" + a, "there is text after the JSON array"},
		{"only a start", "---\n", "line 1: …"},
	} {
		for _, text := range []string{c.text, textfile.Mark + strings.ReplaceAll(c.text, "\n", "\r\n")} {
			got := describeRecords(text)
			start, open := strings.CutSuffix(c.want, "…")
			if got != c.want && (!open || !strings.HasPrefix(got, start)) {
				t.Errorf("%s: %q\ngot  %s\nwant %s", c.name, text, got, c.want)
			}
		}
	}
}

func TestReadRecordsKeepsIDs(t *testing.T) {
	for text, want := range map[string]string{
		"- {resource_id: 007}\n":  "007",
		"- {resource_id: 0x1f}\n": "0x1f",
		"- {resource_id: no}\n":   "no",

		// Only an export has guarded cells.
		"resource,relation,subject,caveat,context,expires\ndoc:a;'=1,viewer,user:eve,,,\n": "doc:a;=1",
		"resource,relation,subject\ndoc:a;'=1,viewer,user:eve\n":                           "doc:a;'=1",
	} {
		in := bufio.NewReader(strings.NewReader(text))
		cli.StartsValidation(in) // buffers the start
		var got string
		for l, err := range readRecords(in, nil) {
			if err != nil {
				t.Fatal(err)
			}
			got += l.Text
		}
		if !strings.Contains(got, `"`+want+`"`) {
			t.Errorf("%q is read as %s, want the id %s", text, got, want)
		}
	}
}

package table

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
	"pgregory.net/rapid"

	"github.com/pemba-authz/pemba/internal/format/normalize"
	"github.com/pemba-authz/pemba/internal/testenv"
)

var people = &Reader{Known: func(name string) bool { return slices.Contains([]string{"mail", "name", "job"}, normalize.Fold(name)) }}

// show prints a table, a line each: number, cells, error.
func show(t *Table) string {
	out := fmt.Sprintf("%d %s\n", t.Line, strings.Join(t.Head, "|"))
	for _, row := range t.Rows {
		if row.Err != nil {
			out += fmt.Sprintf("%d ! %v\n", row.Line, row.Err)
			continue
		}
		out += fmt.Sprintf("%d %s\n", row.Line, strings.Join(row.Cells, "|"))
	}
	return out
}

// TestRead reads one table as people save it.
func TestRead(t *testing.T) {
	const clean = "mail,name,job\nbea@x,Jörg Müll,Analyst\ncid@x,\"Kid, Cid\",\n"
	semicolons := "mail;name;job\nbea@x;Jörg Müll;Analyst\ncid@x;Kid, Cid;\n"
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(semicolons, ";", "\t"))
	if err != nil {
		t.Fatal(err)
	}
	want := "1 mail|name|job\n2 bea@x|Jörg Müll|Analyst\n3 cid@x|Kid, Cid|\n"
	for what, c := range map[string]struct {
		text  string
		moved int // lines above
	}{
		"as it is":                        {clean, 0},
		"semicolons":                      {semicolons, 0},
		"pasted":                          {strings.ReplaceAll(semicolons, ";", "\t"), 0},
		"bars":                            {strings.ReplaceAll(semicolons, ";", "|"), 0},
		"Windows":                         {"\ufeff" + strings.ReplaceAll(clean, "\n", "\r\n"), 0},
		"old Mac":                         {strings.ReplaceAll(clean, "\n", "\r"), 0},
		"Unicode text of Excel":           {wide, 0},
		"its separator is said":           {"sep=;\r\n" + semicolons, 1},
		"a title":                         {"People, all of them\n\n" + clean, 2},
		"a title with separators":         {"People;;\n;;\n" + semicolons, 2},
		"empty columns and rows":          {strings.ReplaceAll(semicolons, "\n", ";;\n") + ";;;;\n;;;;\n", 0},
		"a separator at the end":          {strings.Replace(semicolons, "\n", "\n", 1) + "  \n", 0},
		"spaces around cells":             {"mail, name, job\nbea@x, Jörg Müll, Analyst\ncid@x, \"Kid, Cid\", \n", 0},
		"no line end at the end":          {strings.TrimSuffix(clean, "\n"), 0},
		"other bytes, and what is unseen": {"\u200bmail,name,job\n\u00a0bea@x,Jo\u0308rg Müll,Ana\u00adlyst\ncid@x,\"Kid, Cid\",\n", 0},
	} {
		got, err := people.Read([]byte(c.text))
		if err != nil {
			t.Errorf("%s: %v", what, err)
			continue
		}
		got.Line -= c.moved
		for i := range got.Rows {
			got.Rows[i].Line -= c.moved
		}
		if show(got) != want {
			t.Errorf("%s:\n%s", what, show(got))
		}
	}
}

func TestRead_Refuses(t *testing.T) {
	for text, want := range map[string]string{
		"": "it is empty", "\n \n,,,\n": "it is empty", "PK\x03\x04…": "it is a spreadsheet workbook, not text: save it as “CSV UTF-8”",
		"mail\n" + strings.Repeat("x\n", 4): "it has more than 3 rows: split it into several files, each with the header row",
		"mail,name\na@x,\"Bea\nb@x,Cid\n":   "line 2: a quote is not closed at the end of its cell",
		"mail\nJ\xf6rg\n":                   "line 2: not UTF-8 text: save the file as UTF-8",
	} {
		r := *people
		r.MaxRows = 3
		if _, err := r.Read([]byte(text)); err == nil || err.Error() != want {
			t.Errorf("%.20q: %v", text, err)
		}
	}
}

// TestRead_WhatIsWritten: what a program writes as CSV is read as it was, whatever is in
// the cells.
func TestRead_WhatIsWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cell := rapid.StringOfN(rapid.SampledFrom([]rune("ab \",;|\t\n")), 0, 6, -1)
		rows := rapid.SliceOfN(rapid.SliceOfN(cell, 2, 2), 0, 5).Draw(t, "rows")
		var b bytes.Buffer
		w := csv.NewWriter(&b)
		w.Comma = rapid.SampledFrom([]rune(separators)).Draw(t, "separator")
		want := "1 mail|name|job\n"
		err := w.Write([]string{"mail", "name", "job"})
		w.Flush()
		for _, row := range rows {
			line := 1 + strings.Count(b.String(), "\n")
			err = w.Write(append(row, "end"))
			w.Flush()
			want += fmt.Sprintf("%d %s|%s|end\n", line, normalize.Clean(row[0]), normalize.Clean(row[1]))
		}
		w.Flush()
		if err != nil {
			t.Fatal(err)
		}
		got, err := people.Read(b.Bytes())
		if err != nil || show(got) != want {
			t.Fatalf("%s\n%v\n%s\nand not\n%s", b.String(), err, show(got), want)
		}
	})
}

func FuzzRead(tf *testing.F) {
	f := testenv.NewCorpus(tf)
	f.Add([]byte("mail;name\n\"a\"\"b\";c\n"))
	f.Add([]byte("sep=|\nmail|name\n\"a|b\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		got, err := people.Read(data)
		if err != nil {
			return
		}
		for _, row := range got.Rows {
			if row.Err == nil && len(row.Cells) != len(got.Head) || row.Line <= 0 || row.Line > 1+strings.Count(got.Text, "\n") {
				t.Fatalf("%+v of %+v", row, got)
			}
		}
	})
}

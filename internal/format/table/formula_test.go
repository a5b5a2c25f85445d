package table

import (
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestGuard(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringOfN(rapid.RuneFrom([]rune("a1 '\";\t\r\n=+-@＝")), 0, 8, -1).Draw(t, "text")
		cell := Guard(text)
		if back := Unguard(cell); back != text {
			t.Fatalf("%q comes back as %q", cell, back)
		}
		for part := range strings.FieldsFuncSeq(cell, func(r rune) bool { return strings.ContainsRune(";\r\n", r) }) {
			if strings.IndexAny(strings.TrimLeft(part, "\"\t"), "=+-@＝") == 0 {
				t.Fatalf("%q has the formula %q", cell, part)
			}
		}
	})
}

func TestReadNamesDashes(t *testing.T) {
	got, err := people.Read([]byte("| mail | name |\n|---|---|\n| a@x | - |\n"))
	if err != nil {
		t.Fatal(err)
	}
	if len(got.Rows) != 2 || got.Rows[0].Err != ErrDashes || got.Rows[1].Err != nil {
		t.Errorf("the rows are %v", got.Rows)
	}
}

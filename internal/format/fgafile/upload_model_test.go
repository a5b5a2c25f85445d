package fgafile

import (
	"strings"
	"testing"
)

func TestParseModelErrors(t *testing.T) {
	const head = "model\n  schema 1.1\ntype user\n  relations\n    define a: [user]\n"
	for text, want := range map[string]string{
		"type user":                                  "m:1: syntax error: a model has",
		head + "    define b: a or a and a":          "m:6: syntax error: under `relations`",
		head + "condition late(hour) {}":             "m:6: syntax error: after all types",
		head + "    define a: [user]":                "already defined",
		`{"schema_version": "1.1", "condtions": {}}`: `unknown field "condtions"`,
	} {
		if _, err := ParseModel("m", text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

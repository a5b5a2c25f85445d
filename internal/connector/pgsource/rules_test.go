package pgsource

import (
	"strings"
	"testing"
)

func TestRulesErrorsNameTheirLine(t *testing.T) {
	const head, short = "name: app\nrules:\n", "- gives: doc#viewer@user\n  table: t\n  resource: a\n  subject: b\n"
	const long = "- gives: doc#viewer@user\n  query: TABLE t\n  tables:\n    t: "
	for text, want := range map[string]string{
		"":                                 "f:1: the file is empty",
		"name: a: b":                       "f:1: mapping values",
		"\tname: a":                        "f:1: found character",
		head + "- *missing":                "f:3: unknown anchor",
		head + short + " where: x":         "f:7: did not find",
		"- a":                              "f:1: expected a mapping",
		"rules: []":                        "f:1: name is missing",
		"name: My App":                     "f:1: invalid source name",
		head:                               "f:1: rules must be a list",
		head + "- {}":                      "f:3: gives is missing",
		head + short + short:               "f:7: an earlier rule",
		head + short + "  were: x":         `f:7: unexpected key "were"`,
		head + short + "  where:":          "f:7: expected non-empty text",
		head + short + "  where: !a AND b": "f:7: expected non-empty text",
		head + short + "  table: u":        "f:7: table appears twice",
		head + short + "---\nname: b":      "f:7: a file has one document",
		head + long + "{key: id}":          "f:6: expected resource, subject or both",
		head + long + "all\n  where: x":    `f:7: unexpected key "where"`,
	} {
		if _, err := ParseRules("f", text); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

func TestIDsAreEncodedAsInAuthZEN(t *testing.T) {
	for id, want := range map[string]string{"a=b": "a=b", "*": "=_=2a", "=_": "=_=3d_", "beth@the-smiths.com": "=_beth=40the-smiths=2ecom"} {
		if got := encodeID(id); got != want {
			t.Errorf("%q: got %q, want %q", id, got, want)
		}
	}
}

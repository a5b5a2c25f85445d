package schemagen

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pemba-authz/pemba/schema"
)

// TypeScript returns a module that exports the interface Schema, for the npm package's connect.
func TypeScript(s *schema.Schema) []byte {
	all := subjects(s)
	out := []byte(header + "export interface Schema {\n")
	for _, t := range s.Types() {
		var relations, permissions, checks []byte
		for _, r := range t.Members {
			if r.IsPermission() {
				permissions = appendMember(permissions, r, checkable(r, all))
				continue
			}
			relations = appendMember(relations, r, writable(r))
			// The client's types default to the relation's own subject types.
			direct := slices.DeleteFunc(writable(r), func(s subject) bool { return s.wildcard })
			if reached := checkable(r, all); !slices.Equal(reached, direct) {
				checks = appendMember(checks, r, reached)
			}
		}
		key := t.Name
		if strings.Contains(key, "/") {
			key = strconv.Quote(key)
		}
		out = appendJSDoc(out, "  ", t.Doc)
		out = fmt.Appendf(out, "  %s: {\n    relations: %s;\n    permissions: %s;\n", key, braces(relations), braces(permissions))
		if len(checks) > 0 {
			out = fmt.Appendf(out, "    checks: %s;\n", braces(checks))
		}
		out = append(out, "  };\n"...)
	}
	return append(out, "}\n"...)
}

func appendMember(out []byte, r *schema.Relation, set []subject) []byte {
	const indent = "      "
	union := join(set, " | ", func(s subject) string { return strconv.Quote(s.String()) })
	return fmt.Appendf(appendJSDoc(out, indent, r.Doc), "%s%s: %s;\n", indent, r.Name, cmp.Or(union, "never"))
}

func braces(members []byte) string {
	if len(members) == 0 {
		return "{}"
	}
	return "{\n" + string(members) + "    }"
}

// jsDocEscaper keeps text from ending its comment or becoming a compiler directive.
var jsDocEscaper = strings.NewReplacer("*/", `*\/`, "@ts-", `\@ts-`)

func appendJSDoc(out []byte, indent, doc string) []byte {
	lines := commentLines(doc)
	switch len(lines) {
	case 0:
		return out
	case 1:
		return fmt.Appendf(out, "%s/** %s */\n", indent, jsDocEscaper.Replace(lines[0]))
	}
	out = fmt.Appendf(out, "%s/**\n", indent)
	for _, line := range lines {
		out = fmt.Appendf(out, "%s %s\n", indent, strings.TrimSpace("* "+jsDocEscaper.Replace(line)))
	}
	return fmt.Appendf(out, "%s */\n", indent)
}

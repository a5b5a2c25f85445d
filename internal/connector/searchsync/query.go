package searchsync

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/connector/setrows"
)

// invalidSubject is a Painless script that returns 1 for text that no ban can name: the empty text,
// the wildcard, and text that is too long once encoded. It runs for each candidate, so it returns
// early. It has no quotes, because applications embed the filter in strings.
var invalidSubject = fmt.Sprintf("String s = params.subject; int start = params.start; int n = s.length() - start; "+
	"if (n == 0 || n > %[1]d || n == 1 && s.charAt(start) == 42) return 1; "+
	"if (2 + 9 * n <= %[1]d || !params.encodes) return 0; "+
	"int size = 2; boolean valid = true; "+
	"for (int i = start; i < s.length(); i++) { int c = s.charAt(i); "+
	"boolean plain = c >= 97 && c <= 122 || c >= 65 && c <= 90 || c >= 47 && c <= 57 || c == 43 || c == 45 || c == 95 || c == 124; "+
	"valid &= plain || c == 61; size += plain ? 1 : c < 128 ? 3 : c < 2048 || c >> 11 == 27 ? 6 : 9; } "+
	"return valid || size <= %[1]d ? 0 : 1;", engine.MaxObjectID)

// Query returns the filter for the documents on which a subject has a permission, with ID
// in place of the subject's ID. Applications copy it, so it does not depend on the schema.
func (c *Config) Query(root *setrows.Root, subjectType string) (string, error) {
	index, field := c.subjects(), FieldOf(root.Set)
	subject, everybody := subjectType+":ID", subjectType+":*"
	is := func(field, name string) any { return object{"term": object{field: name}} }
	setsOf := func(id, path string) any {
		return object{"terms": object{field: object{"index": index, "id": id, "path": path}}}
	}
	filter := object{"minimum_should_match": 1, "should": []any{
		is(field, subject),
		setsOf(subject, setsField),
		object{"bool": object{"filter": is(field, everybody), "must_not": is(notField(field), subject)}},
		object{"bool": object{"filter": setsOf(everybody, setsField), "must_not": setsOf(subject, notField(setsField))}},
	}}
	// Unlike a script query, function_score works without search.allow_expensive_queries.
	script := object{"source": invalidSubject, "params": object{"subject": subject, "start": len(subjectType) + 1, "encodes": !c.StoreIDs}}
	filter["must_not"] = object{"function_score": object{"script_score": object{"script": script}, "boost_mode": "replace", "min_score": 1}}
	if c.MaxStaleness > 0 {
		filter["filter"] = object{"terms": object{"_index": object{"index": index, "path": "indexes", "query": c.freshness()}}}
	}
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(object{"bool": filter})
	return strings.TrimSpace(text.String()), err
}

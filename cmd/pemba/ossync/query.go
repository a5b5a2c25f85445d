package ossync

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/pemba-authz/pemba/cmd/pemba/setrows"
)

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
	if c.MaxStaleness > 0 {
		fresh := object{"range": object{"heartbeat": object{"gte": fmt.Sprintf("now-%ds", c.MaxStaleness/time.Second)}}}
		filter["filter"] = object{"terms": object{"_index": object{"index": index, "path": "indexes", "query": fresh}}}
	}
	text, err := json.MarshalIndent(object{"bool": filter}, "", "  ")
	return string(text), err
}

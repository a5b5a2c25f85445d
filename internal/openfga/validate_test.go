package openfga

import (
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
)

// TestValidateContextualTuples compares the shortcut with the generated rules, at their boundaries.
func TestValidateContextualTuples(t *testing.T) {
	texts := []string{"", "a", "a:b", "a b", "a#b", "é:é"}
	for _, length := range []int{50, 51, 256, 257, 512, 513} {
		texts = append(texts, strings.Repeat("a", length))
	}
	key := &fga.CheckRequestTupleKey{Object: "doc:1", Relation: "viewer", User: "user:jo"}
	valid := &fga.TupleKey{Object: "doc:1", Relation: "viewer", User: "user:jo"}
	id := strings.Repeat("0", 26)
	for _, text := range texts {
		for _, tuple := range []*fga.TupleKey{
			{Object: text, Relation: "viewer", User: "user:jo"},
			{Object: "doc:1", Relation: text, User: "user:jo"},
			{Object: "doc:1", Relation: "viewer", User: text},
			{Object: "doc:1", Relation: "viewer", User: "user:jo", Condition: &fga.RelationshipCondition{Name: text}},
		} {
			tuples := &fga.ContextualTupleKeys{TupleKeys: []*fga.TupleKey{valid, tuple}}
			for _, request := range []interface{ Validate() error }{
				&fga.CheckRequest{StoreId: id, TupleKey: key, ContextualTuples: tuples},
				&fga.BatchCheckRequest{StoreId: id, Checks: []*fga.BatchCheckItem{
					{CorrelationId: "1", TupleKey: key},
					{CorrelationId: "2", TupleKey: key, ContextualTuples: tuples},
				}},
			} {
				if got, want := Validate(request), request.Validate(); (got == nil) != (want == nil) {
					t.Errorf("%v: got %v, want %v", request, got, want)
				}
			}
		}
	}
}

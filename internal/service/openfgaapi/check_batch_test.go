package openfgaapi

import (
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
)

// An item that took the setting of another context would be answered with that context.
func TestOnlyEqualContextsShareASetting(t *testing.T) {
	values := []any{nil, "", "true", "a", true, false, 0, 1, []any{}, []any{"a"}, []any{"b"}, map[string]any{"a": true}, map[string]any{"a": false}}
	contexts := []map[string]any{{}}
	for _, v := range values {
		contexts = append(contexts, map[string]any{"x": v}, map[string]any{"y": v}, map[string]any{"x": "a", "y": v})
	}
	item := func(fields map[string]any) *fga.BatchCheckItem {
		context, err := structpb.NewStruct(fields)
		if err != nil {
			t.Fatal(err)
		}
		return &fga.BatchCheckItem{Context: context}
	}
	for _, first := range contexts {
		for _, second := range contexts {
			a, b := item(first), item(second)
			equal := proto.Equal(a, b)
			matches := (&setting{item: a}).matches(b)
			if matches != equal {
				t.Errorf("%v and %v: matches is %t", first, second, matches)
			}
			if equal && hashContext(a.Context) != hashContext(b.Context) {
				t.Errorf("%v has two hashes", first)
			}
		}
	}
}

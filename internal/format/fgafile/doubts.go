package fgafile

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/protocol/objectid"
)

// Doubts returns the first sign of each kind that an export is faulty: a damaged id, or contradictory
// tuples. Such ids are valid in a store, and can be meant. files are those that the tuples were read from.
func Doubts(files []string, tuples []*fga.TupleKey) (doubts []string) {
	hasTable := slices.ContainsFunc(files, func(name string) bool { return strings.EqualFold(filepath.Ext(name), ".csv") })
	isNull := func(id string) bool { return hasTable && (id == "NULL" || id == `\N`) }
	if id, at := findID(tuples, isNull); id != "" {
		doubts = append(doubts, fmt.Sprintf("%s: %s is how MySQL prints a missing value, but it is read as an id: leave out such rows, or fill them in", at, id))
	}
	if id, at := findID(tuples, objectid.IsRounded); id != "" {
		doubts = append(doubts, fmt.Sprintf("%s: %s", at, objectid.DescribeRounded(id)))
	}
	if t := findContradiction(tuples); t != nil {
		doubts = append(doubts, keyText(t)+" is repeated with a different condition or context: keep only one")
	}
	return doubts
}

func keyText(t *fga.TupleKey) string { return t.Object + "#" + t.Relation + "@" + t.User }

// findContradiction returns the first tuple that repeats another with a different condition, or nil.
func findContradiction(tuples []*fga.TupleKey) *fga.TupleKey {
	conditions := make(map[[3]string]*fga.RelationshipCondition, len(tuples))
	for _, t := range tuples {
		key := [3]string{t.Object, t.Relation, t.User}
		earlier, repeated := conditions[key]
		if repeated && !sameCondition(earlier, t.Condition) {
			return t
		}
		conditions[key] = t.Condition
	}
	return nil
}

// sameCondition takes an empty context for an absent one.
func sameCondition(a, b *fga.RelationshipCondition) bool {
	sameValue := func(x, y *structpb.Value) bool { return proto.Equal(x, y) }
	return a.GetName() == b.GetName() && maps.EqualFunc(a.GetContext().GetFields(), b.GetContext().GetFields(), sameValue)
}

// findID returns the first id that matches, or "", and its tuple.
func findID(tuples []*fga.TupleKey, match func(id string) bool) (id, tuple string) {
	for _, t := range tuples {
		for _, text := range []string{t.Object, t.User} {
			if id := IDOf(text); match(id) {
				return id, keyText(t)
			}
		}
	}
	return "", ""
}

// IDOf returns the id in an object, a user or a userset.
func IDOf(text string) string {
	_, rest, _ := strings.Cut(text, ":")
	id, _, _ := strings.Cut(rest, "#")
	return id
}

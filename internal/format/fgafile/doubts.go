package fgafile

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/protocol/objectid"
)

// Doubts returns at most one warning for each kind of id that an export may have damaged. Such ids
// are valid in a store, and can be meant. files are those that the tuples were read from.
func Doubts(files []string, tuples []*fga.TupleKey) (warnings []string) {
	hasTable := slices.ContainsFunc(files, func(name string) bool { return strings.EqualFold(filepath.Ext(name), ".csv") })
	isNull := func(id string) bool { return hasTable && (id == "NULL" || id == `\N`) }
	if id, at := findID(tuples, isNull); id != "" {
		warnings = append(warnings, fmt.Sprintf("%s: %s is how MySQL prints a missing value, but it is read as an id; leave out such rows unless that is meant", at, id))
	}
	if id, at := findID(tuples, objectid.IsRounded); id != "" {
		warnings = append(warnings, fmt.Sprintf("%s: unless it is meant, %s", at, objectid.DescribeRounded(id)))
	}
	return warnings
}

// findID returns the first id that matches, or "", and its tuple.
func findID(tuples []*fga.TupleKey, match func(id string) bool) (id, tuple string) {
	for _, t := range tuples {
		for _, text := range []string{t.Object, t.User} {
			if id := IDOf(text); match(id) {
				return id, t.Object + "#" + t.Relation + "@" + t.User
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

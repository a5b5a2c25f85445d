package schema

import (
	"reflect"
	"strings"
	"testing"
)

const prefixedSchema = `use typechecking
use self
use expiration
use constraint

definition old/user {
	permission itself = self
}

definition old/group {
	relation member: old/user with expiration | old/group#member
}

// A document.
definition old/doc {
	relation parent: old/doc | old/group
	relation owner: old/user
	relation viewer: old/user | old/user:* | old/group#member
	relation banned: old/user | old/doc#edit
	permission edit: old/user = owner & parent.all(edit)
	permission view = (viewer + edit + parent->view + nil) - banned
	constraint one_owner = at_most_one(owner)
}`

// TestReplacePrefix also finds a pointer into the original, because each leads to a type's name.
func TestReplacePrefix(t *testing.T) {
	original, err := Compile(prefixedSchema, Options{})
	if err != nil {
		t.Fatal(err)
	}
	want, err := Compile(strings.ReplaceAll(prefixedSchema, "old/", "new/"), Options{})
	if err != nil {
		t.Fatal(err)
	}
	want.source = ""
	want.warnings = nil
	if got := original.ReplacePrefix("old/", "new/"); !reflect.DeepEqual(got, want) {
		t.Errorf("the copy differs from the renamed schema:\n%s", got.Canonical())
	}
	if unchanged, _ := Compile(prefixedSchema, Options{}); !reflect.DeepEqual(original, unchanged) {
		t.Error("the original has changed")
	}
}

package scope

import (
	"slices"
	"strings"
	"testing"
)

// storeID returns a valid id that repeats a letter.
func storeID(letter string) string { return strings.Repeat(letter, 26) }

// parseWords reads the notation of the key file, in which $A and $B are the ids of stores.
func parseWords(text string) (w Words) {
	lists := map[string]*[]string{"types": &w.Types, "writes": &w.Writes, "stores": &w.Stores, "documents": &w.Documents}
	for word := range strings.FieldsSeq(strings.NewReplacer("$A", storeID("A"), "$B", storeID("B")).Replace(text)) {
		name, entries, _ := strings.Cut(word, "=")
		*lists[name] = strings.Split(entries, ",")
	}
	return w
}

func allows(s *Scope, access string) bool {
	switch kind, name, _ := strings.Cut(access, ":"); kind {
	case "type":
		return s.Type(name)
	case "write":
		name, relation, _ := strings.Cut(name, "#")
		return s.Writes(name, relation)
	case "store":
		return s.Store(storeID(name))
	case "document":
		return s.Document(name)
	}
	return map[string]bool{"all-types": s.AllTypes(), "any-type": s.AnyType(), "all-stores": s.AllStores()}[access]
}

func TestAccess(t *testing.T) {
	for _, c := range []struct{ words, allowed, refused string }{
		{"", "all-types any-type all-stores type:doc write: store:A document:", ""},
		{"types=doc", "any-type type:doc write:doc write:doc#banned", "all-types type: type:docs type:doc/a write: write:user store:A document:a"},
		{"types=a/*", "type:a/doc type:a/b/doc write:a/doc", "all-types type:a type:ab/doc type:b/a/doc"},
		{"types=doc,user writes=doc", "type:user write:doc#banned", "write:user"},
		{"writes=doc#viewer", "all-types write:doc#viewer", "write: write:doc write:doc#banned write:doc#viewers write:user#viewer store:A"},
		{"stores=$A", "store:A", "all-stores store:B any-type type:doc write:doc document:a"},
		{"stores=$A writes=doc", "store:A all-types write:doc", "store:B write:user"},
		{"documents=a/", "document:a/ document:a/b all-types write: all-stores", "document: document:a document:b/a/"},
	} {
		s, err := New("key", parseWords(c.words))
		if err != nil {
			t.Fatal(err)
		}
		for want, list := range map[bool]string{true: c.allowed, false: c.refused} {
			for access := range strings.FieldsSeq(list) {
				if allows(s, access) != want {
					t.Errorf("%q allows %s: %t", c.words, access, !want)
				}
			}
		}
	}
}

// TestCovers compares Covers with its definition for all pairs of a family of scopes.
// It decides whether open streams survive a change of their key.
func TestCovers(t *testing.T) {
	accesses := strings.Fields(`type:user type:a/doc type:a/other type:a/b/doc write:user write:a/doc write:a/other write:a/b/doc
		write:a/doc#viewer store:A store:B store:C document:a/1 document:a/b/1 document:c`)
	var scopes []*Scope
	for _, types := range []string{"", "types=a/*", "types=a/b/*", "types=a/doc", "writes=a/*", "writes=a/doc#viewer", "types=a/* writes=a/doc", "types=a/doc,user writes=a/doc#viewer"} {
		for _, stores := range []string{"", "stores=$A", "stores=$B", "stores=$A,$B"} {
			for _, documents := range []string{"", "documents=a/", "documents=a/b/"} {
				s, err := New("key", parseWords(types+" "+stores+" "+documents))
				if err != nil {
					t.Fatal(err)
				}
				scopes = append(scopes, s)
			}
		}
	}
	for _, before := range scopes {
		for _, after := range scopes {
			lost := slices.ContainsFunc(accesses, func(a string) bool { return allows(before, a) && !allows(after, a) })
			if got := after.Covers(before); got == lost {
				t.Fatalf("%+v covers %+v: %t", after.Words(), before.Words(), got)
			}
		}
	}
}

func TestInvalidScopes(t *testing.T) {
	for words, want := range map[string]string{
		"types=*":                "types: entry 1",
		"types=doc,secret*":      "types: entry 2",
		"types=doc#viewer":       "types: entry 1",
		"writes=doc#":            "writes: entry 1",
		"writes=a/*#viewer":      "writes: entry 1",
		"types=a/doc writes=a/*": "not within types",
		"stores=secret":          "stores: entry 1",
		"documents=a/,":          "documents: entry 2",
		"documents=secret/*":     "documents: entry 1",

		"types=doc" + strings.Repeat(",doc", maxPatterns): "at most",
	} {
		if _, err := New("key", parseWords(words)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%.40s: %v; want %q, without the entry's text", words, err, want)
		}
	}
}

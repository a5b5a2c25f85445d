package scope

import (
	"fmt"
	"regexp"
	"strings"
)

// Patterns selects relations. Each pattern is TYPE, PREFIX/* or TYPE#RELATION.
type Patterns []string

// everything is the pattern of a list that was left out.
const everything = "*"

func (ps Patterns) all() bool { return len(ps) == 1 && ps[0] == everything }

// Match reports whether a relation is selected. An empty relation stands for the whole type.
func (ps Patterns) Match(name, relation string) bool {
	for _, p := range ps {
		if prefix, ok := strings.CutSuffix(p, "*"); ok {
			if strings.HasPrefix(name, prefix) {
				return true
			}
		} else if t, r, _ := strings.Cut(p, "#"); t == name && (r == "" || r == relation) {
			return true
		}
	}
	return false
}

func (ps Patterns) covers(other Patterns) bool {
	return every(other, func(p string) bool {
		name, relation, _ := strings.Cut(p, "#")
		return ps.Match(name, relation)
	})
}

// maxPatterns limits the entries of all lists of one key together.
const maxPatterns = 100

const identifier = `[a-z_][a-z0-9_]*`

var (
	typePattern     = regexp.MustCompile(`^` + identifier + `(/` + identifier + `)*(/\*)?$`)
	writePattern    = regexp.MustCompile(`^` + identifier + `(/` + identifier + `)*(/\*|#` + identifier + `)?$`)
	storePattern    = regexp.MustCompile(`^[0-9A-HJKMNP-TV-Z]{26}$`)
	documentPattern = regexp.MustCompile(`^[^\pZ\pC,*"']+$`)
)

// validate names entries by position, because one could be a plain key by mistake.
func (s *Scope) validate() error {
	w := s.words
	if n := len(w.Types) + len(w.Writes) + len(w.Stores) + len(w.Documents); n > maxPatterns {
		return fmt.Errorf("the scope has %d entries; at most %d are allowed", n, maxPatterns)
	}
	for _, word := range []struct {
		name    string
		entries []string
		valid   *regexp.Regexp
		want    string
	}{
		{"types", w.Types, typePattern, "TYPE or PREFIX/*"},
		{"writes", w.Writes, writePattern, "TYPE, PREFIX/* or TYPE#RELATION"},
		{"stores", w.Stores, storePattern, "a store's id (26 capital letters and digits), not its name"},
		{"documents", w.Documents, documentPattern, "a prefix of document keys, without * or quotes"},
	} {
		for i, entry := range word.entries {
			if !word.valid.MatchString(entry) {
				return fmt.Errorf("%s: entry %d must be %s", word.name, i+1, word.want)
			}
		}
	}
	for i := range w.Writes {
		if !s.types.covers(w.Writes[i : i+1]) {
			return fmt.Errorf("writes: entry %d is not within types; add its type there", i+1)
		}
	}
	return nil
}

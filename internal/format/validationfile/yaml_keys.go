package validationfile

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema/syntax"
)

var (
	assertionKeys    = []string{"assertTrue", "assertFalse", "assertCaveated"}
	relationshipKeys = []string{"relationships", "relationshipsFile"}
)

// unknownKey is an entry that has caused a warning. A reader turns that into an error if
// the entry holds what it reads, because nobody sees warnings in a pipeline. Other readers
// are unaffected: a misplaced assertion does not stop a server's bootstrap.
type unknownKey struct {
	key, value *yaml.Node
	hint       string
	warning    Problem
}

// mapping returns the values of the known keys, and warns about others. In a file, a
// misspelled key with a list or mapping is an error for every reader.
func (v *Validation) mapping(n *yaml.Node, known ...string) map[string]*yaml.Node {
	values := map[string]*yaml.Node{}
	v.entries(n, "this", func(key, value *yaml.Node) {
		if slices.Contains(known, key.Value) {
			values[key.Value] = deref(value)
			return
		}
		hint := ""
		if near := syntax.Nearest(key.Value, known); near != "" {
			hint = fmt.Sprintf(", did you mean %q?", near)
		}
		if hint != "" && v.Files != nil && len(deref(value).Content) > 0 {
			v.Fail(v.at(key), "unknown key %q%s", key.Value, hint)
			return
		}
		v.Warn(v.at(key), "unknown key %q is ignored%s", key.Value, hint)
		if hint == "" {
			hint = ": " + placementHint(key.Value, known)
		}
		v.unknown = append(v.unknown, unknownKey{key, value, hint, v.Warnings[len(v.Warnings)-1]})
	})
	return values
}

func placementHint(key string, known []string) string {
	switch {
	case slices.Contains(assertionKeys, key):
		return `indent it under "assertions"`
	case slices.Contains(Keys, key):
		return "it belongs at the top level of a validation file"
	case isSet(key):
		return `indent it under "validation"`
	case key == "<<":
		return "YAML merge keys are not supported; use an alias for each value"
	}
	return "its expectations or relationships would be ignored; the keys here are " + strings.Join(known, ", ")
}

// refuseUnreadRelationships fails if the key of the relationships is misspelled, or is
// indented under an unknown key.
func (v *Validation) refuseUnreadRelationships() {
	v.refuseUnknown(nil, namesRelationships)
}

// refuseNestedRelationships fails if the relationships are indented under the expectations.
// It is for readers that skip those; the others report the key when they reach it.
func (v *Validation) refuseNestedRelationships() {
	for _, n := range []*yaml.Node{v.keys["assertions"], v.keys["validation"]} {
		for i := 0; n != nil && n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
			if key := n.Content[i]; namesRelationships(key.Value, deref(n.Content[i+1])) {
				v.Fail(v.at(key), "unknown key %q: %s", key.Value, placementHint("relationships", nil))
			}
		}
	}
}

// refuseUnread fails for each unknown key that holds expectations or relationships.
// assertions are the lists under "assertions" that are read.
func (v *Validation) refuseUnread(assertions map[string]*yaml.Node) {
	v.refuseUnknown(assertions, func(key string, value *yaml.Node) bool {
		if isSet(key) || namesRelationships(key, value) {
			return true
		}
		return hasExpectationLine(key) || hasExpectationLine(value.Value) || (resembles(key, assertionKeys) && len(value.Content) > 0)
	})
}

// refuseUnknown replaces the warning by an error for each unknown key that contains a match.
func (v *Validation) refuseUnknown(assertions map[string]*yaml.Node, match func(key string, value *yaml.Node) bool) {
	if len(v.unknown) == 0 {
		return
	}
	search := unreadSearch{match: match, read: map[*yaml.Node]bool{}, found: map[*yaml.Node]bool{}}
	for _, value := range v.keys {
		search.read[value] = true
	}
	search.markRead(v.keys["validation"])
	for _, list := range assertions {
		search.markRead(list)
	}
	refused := map[Problem]bool{}
	for _, u := range v.unknown {
		if search.contains(u.key.Value, u.value) {
			v.Fail(v.at(u.key), "unknown key %q%s", u.key.Value, u.hint)
			refused[u.warning] = true
		}
	}
	v.unknown = slices.DeleteFunc(v.unknown, func(u unknownKey) bool { return refused[u.warning] })
	v.Warnings = slices.DeleteFunc(v.Warnings, func(p Problem) bool { return refused[p] })
}

// unreadSearch searches the values of unknown keys.
type unreadSearch struct {
	match func(key string, value *yaml.Node) bool // key is "" for an item of a list
	read  map[*yaml.Node]bool                     // an unknown key may define anchors for known ones
	found map[*yaml.Node]bool                     // visited nodes: aliases can repeat and form cycles
}

func (s unreadSearch) markRead(n *yaml.Node) {
	if n == nil {
		return
	}
	s.read[n] = true
	for _, child := range n.Content {
		if !s.read[deref(child)] {
			s.markRead(deref(child))
		}
	}
}

func (s unreadSearch) contains(key string, n *yaml.Node) bool {
	if n.Anchor != "" && s.read[n] {
		return false
	}
	n = deref(n)
	if found, visited := s.found[n]; visited {
		return found
	}
	found := s.match(key, n)
	s.found[n] = found
	for i := 0; i < len(n.Content) && !found; i++ {
		childKey := ""
		if n.Kind == yaml.MappingNode {
			childKey = n.Content[i].Value
			i++
		}
		found = s.contains(childKey, n.Content[i])
	}
	s.found[n] = found
	return found
}

func resembles(key string, known []string) bool {
	return slices.Contains(known, key) || syntax.Nearest(key, known) != ""
}

func namesRelationships(key string, value *yaml.Node) bool {
	if empty(value) || value.Value == "" || !resembles(key, relationshipKeys) {
		return false
	}
	return strings.Contains(strings.ToLower(key), "file") || slices.ContainsFunc(strings.Fields(value.Value), relationshipStart.MatchString)
}

func isSet(key string) bool {
	_, err := parseSet(strings.TrimSpace(key))
	return err == nil
}

// hasExpectationLine reports whether a whole line is an assertion or a relationship.
// Prose that mentions one does not count.
func hasExpectationLine(text string) bool {
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, " with {")
		if _, err := engine.ParseRelationship(strings.Trim(line, "-\"' \t\r\n")); err == nil {
			return true
		}
	}
	return false
}

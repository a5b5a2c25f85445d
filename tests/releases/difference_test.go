package releases

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// volatile reports whether a field's value differs between two runs of one binary, or is prose.
// Such a field must still be present.
func volatile(name string) bool {
	switch strings.ToLower(strings.ReplaceAll(name, "_", "")) {
	case "token", "zedtoken", "nexttoken", "continuationtoken", "cursor", "revision", "time", "timestamp", "message":
		return true
	}
	return false
}

// difference describes how a new result departs from the old one, or returns "". Both are JSON
// values. The new one may have more fields, and its lists may be in another order.
func difference(old, new any) string {
	switch old := old.(type) {
	case object:
		if fields, ok := new.(object); ok {
			return objectDifference(old, fields)
		}
	case []any:
		if items, ok := new.([]any); ok {
			return listDifference(old, items)
		}
	default:
		if encode(old) == encode(new) {
			return ""
		}
	}
	was, is := fromFirstDifference(encode(old), encode(new))
	return fmt.Sprintf("was %s, is %s", abbreviate(was), abbreviate(is))
}

// fromFirstDifference drops most of a long common prefix, which would fill an abbreviation.
func fromFirstDifference(a, b string) (string, string) {
	const context = 100
	common := 0
	for common < min(len(a), len(b)) && a[common] == b[common] {
		common++
	}
	if common <= context {
		return a, b
	}
	return "…" + strings.ToValidUTF8(a[common-context:], ""), "…" + strings.ToValidUTF8(b[common-context:], "")
}

// objectDifference names every field that differs, so that an allowed one hides no other.
func objectDifference(old, new object) string {
	var parts, missing []string
	for _, name := range slices.Sorted(maps.Keys(old)) {
		value, present := new[name]
		if !present {
			missing = append(missing, name)
			continue
		}
		if volatile(name) {
			continue
		}
		if d := difference(old[name], value); d != "" {
			parts = append(parts, name+": "+d)
		}
	}
	if len(missing) > 0 {
		parts = append(parts, "lacks "+strings.Join(missing, ", "))
	}
	return strings.Join(parts, "; ")
}

func listDifference(old, new []any) string {
	if len(old) == 1 && len(new) == 1 {
		return difference(old[0], new[0])
	}
	known := map[string]bool{}
	collectNames(old, known)
	return textDifference(canonicalItems(old, known), canonicalItems(new, known))
}

// textDifference compares two multisets.
func textDifference(old, new []string) string {
	surplus := make(map[string]int, len(old))
	for _, item := range old {
		surplus[item]--
	}
	for _, item := range new {
		surplus[item]++
	}
	var lost, gained []string
	for item, n := range surplus {
		if n < 0 {
			lost = append(lost, item)
		} else if n > 0 {
			gained = append(gained, item)
		}
	}
	var parts []string
	if len(lost) > 0 {
		parts = append(parts, fmt.Sprintf("lacks %d of %d items, such as %s", len(lost), len(old), abbreviate(slices.Min(lost))))
	}
	if len(gained) > 0 {
		parts = append(parts, fmt.Sprintf("has %d other items, such as %s", len(gained), abbreviate(slices.Min(gained))))
	}
	return strings.Join(parts, "; ")
}

func collectNames(value any, names map[string]bool) {
	switch value := value.(type) {
	case object:
		for name, inner := range value {
			names[name] = true
			collectNames(inner, names)
		}
	case []any:
		for _, inner := range value {
			collectNames(inner, names)
		}
	}
}

func canonicalItems(items []any, known map[string]bool) []string {
	texts := make([]string, len(items))
	for i, item := range items {
		texts[i] = canonical(item, known)
	}
	return texts
}

// canonical prints a value with only the known fields, sorted, and without volatile values.
func canonical(value any, known map[string]bool) string {
	switch value := value.(type) {
	case object:
		var fields []string
		for name, inner := range value {
			if volatile(name) && known[name] {
				fields = append(fields, name)
			} else if known[name] {
				fields = append(fields, name+":"+canonical(inner, known))
			}
		}
		slices.Sort(fields)
		return "{" + strings.Join(fields, " ") + "}"
	case []any:
		items := canonicalItems(value, known)
		slices.Sort(items)
		return "[" + strings.Join(items, " ") + "]"
	case string:
		return strconv.Quote(value)
	}
	return fmt.Sprint(value)
}

// numbered makes the order of a batch's answers count. It omits the items that failed, so
// that, like a request, an item may begin to succeed but not to fail.
func numbered(items []any, failure ...string) object {
	answers := object{}
	for i, item := range items {
		if field(item, failure...) == nil {
			answers[fmt.Sprint("item ", i)] = item
		}
	}
	return answers
}

func abbreviate(text string) string {
	const limit = 800
	text = strings.Join(strings.Fields(text), " ")
	if len(text) > limit {
		return strings.ToValidUTF8(text[:limit], "") + "…"
	}
	return text
}

func TestDifference(t *testing.T) {
	for _, c := range []struct{ old, new, want string }{
		{`{"a": 1}`, `{"a": 1, "b": 2}`, ""},
		{`{"at": {"token": "x"}}`, `{"at": {"token": "y"}}`, ""},
		{`[{"id": 1, "token": "x"}, {"id": 2, "token": "x"}]`, `[{"a": 0, "id": 2, "token": "y"}, {"a": 9, "id": 1, "token": "z"}]`, ""},
		{`{"a": {"b": 1}}`, `{"a": {"b": "1"}}`, `a: b: was 1, is "1"`},
		{`{"a": 1, "b": 1}`, `{"a": 2, "b": 3}`, "a: was 1, is 2; b: was 1, is 3"},
		{`{"a": null}`, `{"a": {}}`, "a: was null, is {}"},
		{`{"a": 1, "token": "x"}`, `{"a": 1}`, "lacks token"},
		{`[]`, `[{"id": 1}]`, "has 1 other items, such as {}"},
		{`[1, 2]`, `[1, 2, 2]`, "has 1 other items, such as 2"},
		{`[{"id": 1}, {"id": 2}]`, `[{"id": 1}, {"name": 2}]`, "lacks 1 of 2 items, such as {id:2}; has 1 other items, such as {}"},
		{`[1]`, `{"a": 1}`, `was [1], is {"a":1}`},
	} {
		var old, new any
		must(t, json.Unmarshal([]byte(c.old), &old))
		must(t, json.Unmarshal([]byte(c.new), &new))
		if got := difference(old, new); got != c.want {
			t.Errorf("%s, then %s: got %q, want %q", c.old, c.new, got, c.want)
		}
	}
}

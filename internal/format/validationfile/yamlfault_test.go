package validationfile

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// breaks are common mistakes in a line of YAML. Each function returns the line
// unchanged if the mistake is impossible there.
var breaks = map[string]func(line string) string{
	"a blank too many":   func(l string) string { return " " + l },
	"a blank too few":    func(l string) string { return strings.TrimPrefix(l, " ") },
	"tab":                func(l string) string { return "\t" + strings.TrimLeft(l, " ") },
	"no colon":           func(l string) string { return strings.TrimSuffix(l, ":") },
	"no closing quote":   func(l string) string { return strings.TrimRight(l, `"'`) },
	"no opening quote":   func(l string) string { return strings.Replace(strings.Replace(l, `- "`, "- ", 1), "- '", "- ", 1) },
	"no closing bracket": func(l string) string { return strings.TrimSuffix(l, "]") },
	"no opening bracket": func(l string) string { return strings.Replace(l, ": [", ": ", 1) },
	"no comma":           func(l string) string { return strings.Replace(l, `", "`, `" "`, 1) },
	"no dash":            func(l string) string { return strings.Replace(l, "- ", "", 1) },
	"no blank":           func(l string) string { return strings.Replace(l, "- ", "-", 1) },
	"reserved character": func(l string) string { return strings.Replace(l, "- ", "- @", 1) },
	"unknown alias":      func(l string) string { return strings.Replace(l, "- ", "- *", 1) },
	"unknown escape":     func(l string) string { return strings.Replace(l, `- "`, `- "\q`, 1) },
	"block header":       func(l string) string { return strings.Replace(l, ": |", ": |x", 1) },
	"two keys":           func(l string) string { return strings.Replace(l, "- ", "- a: b: ", 1) },
	"control character":  func(l string) string { return strings.Replace(l, "user", "us\x01er", 1) },
	"after the quote":    func(l string) string { return strings.Replace(l+"\n", "\"\n", "\" x", 1) },
}

// validationText returns a valid validation file of random size.
func validationText(r *rand.Rand) string {
	var b strings.Builder
	list := func(indent, form string, n int) {
		for i := range n {
			quote := []string{"", `"`, "'"}[r.IntN(3)]
			fmt.Fprintf(&b, "%s- %s%s%s\n", indent, quote, fmt.Sprintf(form, i), quote)
		}
	}
	b.WriteString("# what the office expects\nschema: |-\n  definition user {}\n\n  definition doc {\n")
	for i := range 1 + r.IntN(20) {
		fmt.Fprintf(&b, "    relation viewer%d: user\n", i)
	}
	b.WriteString("  }\nrelationships: |\n")
	for i := range 3 + r.IntN(20) {
		fmt.Fprintf(&b, "  doc:d%d#viewer0@user:u%d\n", i, i)
	}
	b.WriteString("assertions:\n  assertTrue:\n")
	list("    ", "doc:d%d#viewer0@user:u1", 3+r.IntN(5))
	b.WriteString("  assertFalse:\n")
	list("    ", "doc:d%d#viewer0@user:u2", 3+r.IntN(5))
	b.WriteString("validation:\n")
	for i := range 3 + r.IntN(4) {
		fmt.Fprintf(&b, "  doc:d%d#viewer0:\n", i)
		for range 3 {
			b.WriteString("    - \"[user:u1] is <doc:d1#viewer0>\"\n")
		}
	}
	b.WriteString("  doc:x#viewer0: [\"[user:u1] is <doc:x#viewer0>\", \"[user:u2] is <doc:x#viewer0>\"]\n  doc:y#viewer0: []\n")
	return b.String()
}

// TestBrokenLine puts a mistake into one line of a valid file. The error must name
// that line, even if yaml.v3 names another one.
func TestBrokenLine(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	tried := map[string]int{}
	for range 150 {
		lines := strings.Split(validationText(r), "\n")
		n := 1 + r.IntN(len(lines)-2)
		for name, damage := range breaks {
			line := lines[n]
			lines[n] = damage(line)
			s := newSuite("f.yaml")
			if _, ok := s.OpenValidation([]byte(strings.Join(lines, "\n"))); !ok {
				tried[name]++
				if got := s.Errors[0].At.Line; got != n+1 {
					t.Errorf("%s: line %d was broken, %s\n%s", name, n+1, s.Errors[0], strings.Join(lines, "\n"))
				}
			}
			lines[n] = line
		}
	}
	for name := range breaks {
		if tried[name] == 0 {
			t.Errorf("%s: it never made a file wrong", name)
		}
	}
}

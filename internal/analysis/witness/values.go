package witness

import (
	"encoding/json"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"

	"github.com/pemba-authz/pemba/schema"
)

// maxAttempts is the number of contexts that Values tries.
const maxAttempts = 2000

var (
	quoted  = regexp.MustCompile(`"([^"\\]*)"|'([^'\\]*)'`)
	numeral = regexp.MustCompile(`\b\d{1,15}\b`)
	field   = regexp.MustCompile(`\.([A-Za-z_]\w*)`)
)

// Values returns a context that gives all versions of a caveat one result, or nil if it finds none. It
// tries combinations of typical values and of the constants in their expressions, in a fixed order.
func Values(result bool, versions ...*schema.Caveat) map[string]any {
	g := &guesser{
		Rand:    rand.New(rand.NewPCG(1, 1)),
		texts:   []string{"a", "b"},
		numbers: []int64{0, 1, 1000},
		keys:    []string{"a"},
	}
	for _, c := range versions {
		g.addConstants(c.Body)
	}
	for range maxAttempts {
		values := map[string]any{}
		for _, c := range versions {
			for _, p := range c.Params {
				if values[p.Name] == nil {
					values[p.Name] = g.value(p.Type)
				}
			}
		}
		if decides(versions, values, result) {
			return values
		}
	}
	return nil
}

func decides(versions []*schema.Caveat, values map[string]any, result bool) bool {
	for _, c := range versions {
		if c.Program.CheckContext(values, true) != nil {
			return false
		}
		verdict, _, err := c.Program.Evaluate(values, nil)
		if err != nil || verdict == schema.Unknown || (verdict == schema.True) != result {
			return false
		}
	}
	return true
}

// guesser draws values of parameters.
type guesser struct {
	*rand.Rand
	texts, keys []string
	numbers     []int64
}

func (g *guesser) addConstants(body string) {
	for _, match := range quoted.FindAllStringSubmatch(body, -1) {
		g.texts = append(g.texts, match[1]+match[2])
		g.keys = append(g.keys, match[1]+match[2])
	}
	for _, match := range field.FindAllStringSubmatch(body, -1) {
		g.keys = append(g.keys, match[1])
	}
	for _, text := range numeral.FindAllString(body, -1) {
		n, _ := strconv.ParseInt(text, 10, 64) // it has few digits
		g.numbers = append(g.numbers, n, n+1, max(n-1, 0))
	}
	if strings.Contains(body, "in_cidr") {
		g.texts = append(g.texts, "10.0.0.0/8")
	}
}

func pick[T any](g *guesser, from ...T) T { return from[g.IntN(len(from))] }

func (g *guesser) value(t schema.ParamType) any {
	switch t.Name {
	case "bool":
		return pick(g, true, false)
	case "int", "uint", "double":
		return json.Number(strconv.FormatInt(pick(g, g.numbers...), 10))
	case "string":
		return pick(g, g.texts...)
	case "bytes":
		return pick(g, "", "eA==")
	case "duration":
		return pick(g, "1s", "1h", "8760h")
	case "timestamp":
		return pick(g, "2000-01-03T12:00:00Z", "2000-01-02T03:00:00Z", "2999-01-01T00:00:00Z")
	case "ipaddress":
		network, _, _ := strings.Cut(pick(g, g.texts...), "/")
		return pick(g, network, "10.0.0.1", "203.0.113.1")
	case "list":
		return pick(g, []any{}, []any{g.value(*t.Arg)})
	case "map":
		entries := map[string]any{}
		for range g.IntN(4) {
			entries[pick(g, g.keys...)] = g.value(*t.Arg)
		}
		return entries
	}
	return g.value(schema.ParamType{Name: pick(g, "bool", "int", "string")})
}

// valuesFor returns a context in which a caveat holds in each schema that has it, or nil.
func (c *Comparison) valuesFor(name string) map[string]any {
	values, known := c.values[name]
	if known {
		return values
	}
	var versions []*schema.Caveat
	for _, s := range []*schema.Schema{c.before, c.after} {
		if caveat := s.Caveat(name); caveat != nil {
			versions = append(versions, caveat)
		}
	}
	c.values[name] = Values(true, versions...)
	return c.values[name]
}

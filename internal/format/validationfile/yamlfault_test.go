package validationfile

import (
	"testing"

	"go.yaml.in/yaml/v3"
)

// TestYAMLFault wants the line of the mistake, even if yaml.v3 names another one.
func TestYAMLFault(t *testing.T) {
	const start = "schema: x\nassertions:\n  assertTrue:\n    - a\n"
	for _, rest := range []string{
		"   - b\n    - c\n",
		"\t- b\n    - c\n",
		"    - @b\n    - c\n",
		"    - *b\n    - c\n",
		"    - a: b: c\n    - c\n",
		"    - \"b\n    - c\n",
		"  assertFalse\n\n  assertCaveated:\n",
		"validation: [\n",
		"# é\x1b\n    - c\n",
	} {
		data := []byte(start + rest)
		err := yaml.Unmarshal(data, new(yaml.Node))
		if err == nil {
			t.Fatalf("%q is valid", rest)
		}
		if line, msg := YAMLFault(data, err); line != 5 {
			t.Errorf("%q: line %d: %s; want line 5", rest, line, msg)
		}
	}
}

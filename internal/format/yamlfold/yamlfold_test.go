package yamlfold

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// TestSwallowed crosses scalar styles with everything that shifts a value against its source.
func TestSwallowed(t *testing.T) {
	language := Language{Comments: regexp.MustCompile(`(//.*)`), IsCode: func(line string) bool { return line == "code" }}
	styles := [][2]string{
		{"", ""}, {"é\\n ", ""}, {">-\n  ", ""}, {">2+ # header\n\n  ", ""}, {"'it''s \\ ", "'"},
		{`"\"\\\x41\x20\u00e9\U0001F600\n\t\ \_\N\L\P\e\012`, `"`}, {"\"a\\\n  \\ b ", `"`},
	}
	for _, style := range styles {
		for _, properties := range []string{"", "&a ", "!!str &a # note\n  ", "\n  "} {
			for _, newline := range []string{"\n", "\r\n", "\r", "\u0085"} {
				start := "first: code\nclé: " + properties + style[0] + "// code\n\n  code\n  // one\n  two\n  "
				source := strings.ReplaceAll(start+"code"+style[1]+"\nlast: code\n", "\n", newline)
				var document yaml.Node
				if err := yaml.Unmarshal([]byte(source), &document); err != nil {
					t.Fatalf("%q: %v", source, err)
				}
				want := []Line{{strings.Count(start, "\n") + 1, "code"}}
				if got := language.Swallowed(source, document.Content[0].Content[3]); !slices.Equal(got, want) {
					t.Errorf("%q: got %v, want %v", source, got, want)
				}
			}
		}
	}
}

package main

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// guideWords is what a team reads in two hours. Words are counted as by wc -w.
const guideWords = 25_000

var (
	guideEntry = regexp.MustCompile(`(?m)^\d+\. \[[^\]]+\]\(([^)]+)\)`)
	nextLink   = regexp.MustCompile(`\nNext: \[[^\]]+\]\(([^)]+)\)\n$`)
)

// TestDocsGuide requires each page of the guide to end with a link to the one that
// follows it in the index, and all of them together to stay short.
func TestDocsGuide(t *testing.T) {
	all := pages(t)
	_, section, _ := strings.Cut(all["docs/README.md"], "\n## The guide\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var guide []string
	for _, m := range guideEntry.FindAllStringSubmatch(section, -1) {
		guide = append(guide, path.Join("docs", m[1]))
	}
	if len(guide) < 10 {
		t.Fatalf("only %d pages of the guide were found: is docs/README.md still read right?", len(guide))
	}

	words := 0
	for i, name := range guide {
		words += len(strings.Fields(all[name]))
		var got, want string
		if m := nextLink.FindStringSubmatch(all[name]); m != nil {
			got = path.Join(path.Dir(name), m[1])
		}
		if i+1 < len(guide) {
			want = guide[i+1]
		}
		if got != want {
			t.Errorf(`%s: its last line, "Next: [TITLE](PAGE)", leads to %q, but the index has %q`, name, got, want)
		}
	}
	if words > guideWords {
		t.Errorf("the guide has %d words, want at most %d: move details to the reference", words, guideWords)
	}
}

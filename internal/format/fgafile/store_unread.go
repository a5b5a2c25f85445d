package fgafile

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/pemba-authz/pemba/internal/format/yamlfold"
)

var (
	modelComment = regexp.MustCompile(`(?m)(?:^| )(#.*)`)
	modelLine    = regexp.MustCompile(`^(?:(?:type +\S+|relations|but not +\S+)(?: +#.*)?$|define +\S+ *:|condition +\S+ *\(|&&|\|\|)`)
)

// checkUnread refuses content that strict decoding cannot detect as lost: a line of the
// model that YAML joined to a comment, and assertions in a context, which accepts any key.
func (f *storeFile) checkUnread(path string, data []byte) error {
	language := yamlfold.Language{Comments: modelComment, IsCode: modelLine.MatchString}
	if lines := language.Swallowed(string(data), &f.Model); len(lines) > 0 {
		return fmt.Errorf("%s:%d: %s", path, lines[0].Number, lines[0].Message("model"))
	}
	if i := slices.IndexFunc(f.Tests, test.hasAssertionsInContext); i >= 0 {
		return fmt.Errorf(`%s: test %q has "assertions" inside "context"; indent both keys equally`, path, f.Tests[i].Name)
	}
	return nil
}

func (t test) hasAssertionsInContext() bool {
	misplaced := func(assertions int, context values) bool {
		return assertions == 0 && context.fields.GetFields()["assertions"] != nil
	}
	found := false
	for _, c := range t.Check {
		found = found || misplaced(len(c.Assertions), c.Context)
	}
	for _, l := range t.ListObjects {
		found = found || misplaced(len(l.Assertions), l.Context)
	}
	for _, l := range t.ListUsers {
		found = found || misplaced(len(l.Assertions), l.Context)
	}
	return found
}

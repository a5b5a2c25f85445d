package releases

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

const (
	allowedFile = "testdata/allowed.txt"
	knownFile   = "testdata/known-failures.txt"
)

// entry is a line of the allow list, or of the known failures.
type entry struct {
	place      string // file and line
	release    string // a prefix of its commit
	step       *regexp.Regexp
	difference *regexp.Regexp
	reason     string
	matches    int
}

type entries []*entry

// readEntries returns the lines of a file that apply to a commit.
func readEntries(t testing.TB, file, commit string) entries {
	list, err := parseEntries(file, string(readFile(t, file)), commit)
	must(t, err)
	return list
}

func parseEntries(file, text, commit string) (entries, error) {
	var list entries
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		place := fmt.Sprintf("%s:%d", file, i+1)
		e, err := parseEntry(line)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", place, err)
		}
		e.place = place
		if strings.HasPrefix(commit, e.release) {
			list = append(list, e)
		}
	}
	return list, nil
}

func parseEntry(line string) (*entry, error) {
	columns := regexp.MustCompile(`^([0-9a-f]{7,40}) \| (\S.*?) \| (\S.*?) \| (\S.*)$`).FindStringSubmatch(line)
	if columns == nil {
		return nil, fmt.Errorf("expected COMMIT | STEP | DIFFERENCE | REASON, found %q", line)
	}
	step, err := regexp.Compile(columns[2])
	if err != nil {
		return nil, err
	}
	difference, err := regexp.Compile(columns[3])
	if err != nil {
		return nil, err
	}
	return &entry{release: columns[1], step: step, difference: difference, reason: columns[4]}, nil
}

// cover reports whether an entry matches a difference, and counts the match.
func (list entries) cover(step, difference string) bool {
	for _, e := range list {
		if e.step.MatchString(step) && e.difference.MatchString(difference) {
			e.matches++
			return true
		}
	}
	return false
}

func TestEntries(t *testing.T) {
	readEntries(t, allowedFile, "")
	readEntries(t, knownFile, "")

	list, err := parseEntries("list", "# comment\n\nabcdef0 | (read|export) | ^refused | why\n1234567 | write | . | why\n", "abcdef012")
	must(t, err)
	if list.cover("write", "refused") || list.cover("read", "lacks id") {
		t.Error("an entry covers another release, step or difference")
	}
	if !list.cover("paged export", "refused: too large") || list[0].matches != 1 {
		t.Error("an entry does not count its match")
	}
	for _, line := range []string{"abcdef0 | read | refused", "abcdef0 | read | refused | ", "0.4.0 | read | refused | why", "abcdef0 | ( | refused | why"} {
		if _, err := parseEntries("list", line, "abcdef012"); err == nil {
			t.Errorf("%q was accepted", line)
		}
	}
}

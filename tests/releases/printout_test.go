package releases

import (
	"encoding/csv"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// printout is all that a script can learn from a command.
type printout struct {
	exit           int
	stdout, stderr string
}

// capture runs a command on the side's server. Unlike side.command, it also returns the output of
// a command that fails, and leaves the format to the arguments.
func (s *side) capture(token, input string, args ...string) (printout, error) {
	// A command that Pemba has printed may name its server, and must then find it unaided.
	for _, flag := range [][]string{{"--endpoint", s.endpoint}, {"--insecure"}} {
		if !slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, flag[0]) }) {
			args = slices.Concat(args, flag)
		}
	}
	var stdout, stderr strings.Builder
	cmd := s.withKey(token).prepare(s.pemba, args...)
	cmd.Stdin = strings.NewReader(input)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	err := cmd.Run()
	s.charge(cmd)
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		return printout{}, err
	}
	return printout{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}, nil
}

// revision returns the revision or range in standard output, as text or JSON.
func (p printout) revision() string {
	return submatch(`\brevision"?:? ?"?(\d+(?:\.\.\d+)?)`, p.stdout)
}

// digest prefers the JSON of a dry run to a note.
func (p printout) digest() string {
	return submatch(`\bdigest"?:? ?"?(\w{8,})`, p.stdout+p.stderr)
}

// undoCommand returns the arguments of "pemba relationship" that a note recommends.
func (p printout) undoCommand() string {
	return strings.ReplaceAll(submatch(`pemba relationship (undo .*)`, p.stderr), "'", "")
}

func submatch(pattern, text string) string {
	match := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if match == nil {
		return ""
	}
	return match[1]
}

// result returns standard output as a JSON value. It has no revision numbers, because either side
// may write revisions that change nothing. Standard error is prose, and is not compared.
func (p printout) result(format string) (any, error) {
	switch format {
	case "json":
		values, err := decodeAll(strings.NewReader(p.stdout))
		return maskJSON(values), err
	case "csv":
		return maskCSV(p.stdout)
	}
	return maskText(p.stdout), nil
}

// isStamp reports whether a field or column identifies a revision or a time.
func isStamp(name string) bool {
	return slices.Contains([]string{"revision", "first_revision", "from", "to", "token", "time", "from_time", "to_time"}, name)
}

// maskJSON keeps the type of a stamp, under a name that difference does not ignore.
func maskJSON(value any) any {
	switch value := value.(type) {
	case object:
		masked := object{}
		for name, inner := range value {
			if isStamp(name) {
				masked["type of "+name] = fmt.Sprintf("%T", inner)
			} else {
				masked[name] = maskJSON(inner)
			}
		}
		return masked
	case []any:
		masked := make([]any, len(value))
		for i, inner := range value {
			masked[i] = maskJSON(inner)
		}
		return masked
	}
	return value
}

// maskCSV keeps the order of the columns, and the stamps that mean "none".
func maskCSV(text string) ([]any, error) {
	records, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if err != nil {
		return nil, err
	}
	rows := []any{}
	for i, record := range records {
		for column, cell := range record {
			if i > 0 && isStamp(records[0][column]) && cell != "" && cell != "0" {
				record[column] = "N"
			}
		}
		rows = append(rows, strings.Join(record, ","))
	}
	return rows, nil
}

// maskText keeps the difference between one revision and a range.
func maskText(text string) []any {
	text = regexp.MustCompile(`revision \d+\.\.\d+`).ReplaceAllString(text, "revision N..N")
	text = regexp.MustCompile(`revision \d+`).ReplaceAllString(text, "revision N")
	lines := []any{}
	for line := range strings.Lines(text) {
		lines = append(lines, line)
	}
	return lines
}

func TestPrintout(t *testing.T) {
	for _, c := range []struct {
		format, old, new string
		differs          bool
	}{
		{"", "revision 7: 2 deleted", "revision 12: 2 deleted", false},
		{"", "revision 7: 2 deleted", "revision 7: 3 deleted", true},
		{"", "revision 7..8: 2 restored", "revision 9..10: 2 restored", false},
		{"", "revision 7: 2 restored", "revision 7..8: 2 restored", true},
		{"json", `{"from": "7", "examples": []}`, `{"from": "9", "examples": [], "plan": {"deleted": 1}}`, false},
		{"json", `{"conflicts": [{"revision": 7}]}`, `{"conflicts": [{"revision": "7"}]}`, true},
		{"json", `{"first_revision": 7}`, `{}`, true},
		{"csv", "revision,token,deleted\n7,x,2", "revision,token,deleted\n9,y,2", false},
		{"csv", "revision,deleted\n0,0", "revision,deleted\n9,0", true},
		{"csv", "added,deleted\n1,1", "deleted,added\n1,1", true},
	} {
		old, err := printout{stdout: c.old}.result(c.format)
		must(t, err)
		new, err := printout{stdout: c.new}.result(c.format)
		must(t, err)
		if d := difference(old, new); (d != "") != c.differs {
			t.Errorf("%q, then %q: the difference is %q", c.old, c.new, d)
		}
	}
}

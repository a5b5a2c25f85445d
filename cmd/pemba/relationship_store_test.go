package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const tuplesSchema = `definition user {}
definition team {
	relation member: user
}
caveat on_floor(floor int, wanted int) { floor == wanted }
definition doc {
	relation viewer: user | user with on_floor | team | team#member
	relation banned: user
	permission view = viewer - banned
}
`

const tuplesStoreFile = `name: docs
model: |
  model
    schema 1.1
  type user
  type team
    relations
      define member: [user]
  type doc
    relations
      define viewer: [user, user with on_floor, team, team#member]
      define banned: [user]
      define view: viewer but not banned
  condition on_floor(floor: int, wanted: int) {
    floor == wanted
  }
`

// tupleData is a data directory with the main schema, or with the equivalent store.
type tupleData struct {
	t     *testing.T
	flags []string
}

// tupleStep is a command of pemba relationship. FILE stands for a file with the input.
type tupleStep struct {
	command, input string
	code           int
	stdout, stderr string // regular expressions; the lines of stdout are sorted
}

func newTupleData(t *testing.T, inStore bool) *tupleData {
	d := &tupleData{t, []string{"--data-dir", filepath.Join(t.TempDir(), "data")}}
	if inStore {
		d.call("import openfga FILE", tuplesStoreFile, 0)
		d.flags = append(d.flags, "--store", "docs")
	} else {
		d.call("schema write FILE", tuplesSchema, 0)
	}
	return d
}

func (d *tupleData) call(command, input string, code int) (stdout, stderr string) {
	d.t.Helper()
	args := append(strings.Fields(command), d.flags...)
	if i := slices.Index(args, "FILE"); i >= 0 {
		args[i] = filepath.Join(d.t.TempDir(), "input")
		if err := os.WriteFile(args[i], []byte(input), 0o600); err != nil {
			d.t.Fatal(err)
		}
	}
	var out, errs strings.Builder
	if got := run(args, strings.NewReader(input), &out, &errs); got != code {
		d.t.Errorf("%s: exit code %d, want %d\n%.500s%.900s", command, got, code, &out, &errs)
	}
	return out.String(), errs.String()
}

func (d *tupleData) follow(steps []tupleStep) {
	d.t.Helper()
	for _, s := range steps {
		stdout, stderr := d.call("relationship "+s.command, s.input, s.code)
		stdout = strings.Join(slices.Sorted(strings.Lines(stdout)), "")
		if !regexp.MustCompile(s.stdout).MatchString(stdout) || !regexp.MustCompile(s.stderr).MatchString(stderr) {
			d.t.Errorf("%s: want %q and %q, got\n%.500s%.900s", s.command, s.stdout, s.stderr, stdout, stderr)
		}
	}
}

// roundTrip deletes and imports what export writes, in every format.
func (d *tupleData) roundTrip() {
	d.t.Helper()
	want, _ := d.call("relationship export", "", 0)
	for _, format := range []string{"auto", "json", "jsonl", "yaml", "csv", "table"} {
		exported, _ := d.call("relationship export -o "+format, "", 0)
		d.follow([]tupleStep{
			{command: "delete -", input: exported},
			{command: "export", stdout: "^$"},
			{command: "import FILE", input: exported},
		})
		if got, _ := d.call("relationship export", "", 0); got != want || got == "" {
			d.t.Errorf("-o %s: got\n%swant\n%s", format, got, want)
		}
	}
}

func exactLines(lines ...string) string {
	return "^" + regexp.QuoteMeta(strings.Join(lines, "\n")) + "\n$"
}

func manyViewers(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "doc:big#viewer@user:u%d\n", i)
	}
	return b.String()
}

func TestRelationshipCommandsInBothKinds(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	const revision = `^revision \d+\n$`
	const conditional = `doc:a#viewer@user:ana[on_floor:{"wanted":2}]`
	const contradiction = "doc:c#viewer@user:cy\ndoc:c#viewer@user:cy[on_floor:{\"wanted\":1}]\n"
	steps := []tupleStep{
		{command: "create doc:a viewer user:ana", stdout: revision},
		{command: "create doc:a viewer user:ana", code: 6, stdout: "^$"},
		{command: "create doc:a viewer user:ana --dry-run", code: 4},
		{command: "create doc:a#viewer@user:new " + conditional, code: 6},
		{command: "create doc:a viewer", code: 2},
		{command: "touch doc:a view user:ana", code: 4},
		{command: "touch doc:a#viewer@user:bo doc:a#viewer@user:bo", code: 4},
		{command: "touch doc:a viewer user:new --dry-run", stderr: "1 to add"},
		{command: "touch doc:a viewer user:new --fail-on gain", code: 3},
		{command: "touch doc:a viewer user:new --confirm 0123456789abcdef", code: 6},
		{command: `touch doc:a viewer user:ana --caveat on_floor:{"wanted":2} --dry-run`, stderr: "1 to change"},
		{command: `touch doc:a viewer user:ana --caveat on_floor:{"wanted":2}`, stdout: revision},
		{command: "read doc:a", stdout: exactLines(conditional)},
		{command: "touch -", input: "doc:b viewer team:ops#member\ndoc:b#viewer@team:ops\ndoc:b#viewer@user:bo\ndoc:b#banned@user:bo\n"},
		{command: "read @team:ops", stdout: exactLines("doc:b#viewer@team:ops", "doc:b#viewer@team:ops#member")},
		{command: "read doc viewer team:ops#...", stdout: exactLines("doc:b#viewer@team:ops")},
		{command: "read doc:a% --subject-filter user", stdout: exactLines(conditional)},
		{command: "read doc --limit 1", stdout: `^.*\n$`, stderr: "more than 1"},
		{command: "read dok", code: 4, stderr: "did you mean"},
		{command: "delete doc:b banned user:bo --dry-run", stderr: "1 to delete"},
		{command: "delete doc:b banned user:bo", stdout: revision, stderr: `(?s)relationship undo \d+ --.*gives access`},
		{command: "delete doc:b banned user:bo", stdout: revision, stderr: "nothing was deleted"},
		{command: "delete -", stdout: revision, stderr: "0 relationships deleted"},
		{command: "import FILE", code: 4, stderr: "is empty"},
		{command: "import FILE", input: "doc:c#viewer@user:cy\ndoc:c#view@user:cy\n", code: 4, stderr: "line 2"},
		{command: "import FILE", input: contradiction, code: 4, stderr: "line 2 repeats line 1"},
		{command: "import FILE", input: "object_type,object_id,relation,user_type,user_id\ndoc,c,viewer,user,NULL\n", code: 4, stderr: "--as-is"},
		{command: "import FILE --dry-run", input: "doc:c#viewer@user:cy\n", stderr: "1 to add"},
		{command: "read doc:c", stdout: "^$"},
		{command: "import FILE --as-is", input: contradiction},
		{command: "read doc:c", stdout: `"wanted":1`},
		{command: "import -", input: "- {user: 'user:cy', relation: viewer, object: 'doc:c', condition: {name: on_floor, context: {wanted: 3}}}\n",
			stdout: `^revision \d+: 1 relationship imported in 1 transaction\n$`, stderr: "to revert the import"},
		{command: "read doc:c", stdout: `"wanted":3`},
		{command: "import FILE --create", input: conditional, code: 6},
		{command: "import FILE --create --resume", input: conditional + "\ndoc:c#viewer@user:di\n", stdout: "1 already stored"},
		{command: "import FILE --replace doc:c", input: "doc:c#viewer@user:di\n", code: 2, stderr: "--yes"},
		{command: "import - --replace doc:c --yes", input: "doc:c#viewer@user:di\n", code: 2, stderr: "--input-complete"},
		{command: "import FILE --replace doc:c --dry-run --fail-on-drift", input: "doc:c#viewer@user:di\n", code: 3},
		{command: "import FILE --replace doc:c --yes", code: 4, stderr: "--allow-empty"},
		{command: "import FILE --replace doc:c --yes", input: "doc:c#viewer@user:di\n", stdout: "0 added, 0 changed, 1 deleted, 1 unchanged"},
		{command: "export", stdout: `^(.*\n){5}$`, stderr: `exported 5 relationships at revision \d+`},
	}
	large := []tupleStep{
		{command: "import FILE --dry-run", input: manyViewers(1500), stderr: "1500 to add"},
		{command: "import FILE", input: manyViewers(1500), stdout: `^revision \d+: 1,?500 relationships imported`},
		{command: "import FILE --create", input: manyViewers(1600), code: 6},
		{command: "delete -", input: manyViewers(1000), stderr: "1,?000 relationships deleted"},
		{command: "export", stderr: "exported 505 "},
	}
	for name, inStore := range map[string]bool{"schema": false, "store": true} {
		t.Run(name, func(t *testing.T) {
			d := newTupleData(t, inStore)
			d.follow(steps)
			d.roundTrip()
			written, _ := d.call("relationship touch doc:past viewer user:ana", "", 0)
			d.follow([]tupleStep{
				{command: "delete doc:past viewer user:ana"},
				{command: "read doc:past --at " + strings.TrimPrefix(written, "revision "), stdout: "user:ana"},
				{command: "export --at " + strings.TrimPrefix(written, "revision "), stdout: "doc:past"},
			})
			d.follow(large)
		})
	}
}

func TestRelationshipCommandsInStore(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	d := newTupleData(t, true)
	d.follow([]tupleStep{
		{command: "create doc:a@b.pdf viewer user:zoë@example.com"},
		{command: `touch doc:x,"y" viewer user:a[on_floor] --caveat on_floor:{"wanted":9007199254740993}`},
		{command: "read doc:a@b.pdf --subject-filter user", stdout: exactLines("doc:a@b.pdf#viewer@user:zoë@example.com")},
		{command: "read @user:a[on_floor]", stdout: "9007199254740993"},
		{command: "touch doc:a viewer user:bo --expires-at 7d", code: 2, stderr: "cannot expire"},
		{command: "touch doc:a#viewer@user:bo[expiration:2099-01-01T00:00:00Z]", code: 2, stderr: "cannot expire"},
		{command: "import -", input: "resource,relation,subject,expires\ndoc:a,viewer,user:bo,2099-01-01T00:00:00Z\n", code: 4, stderr: "cannot expire"},
		{command: "import -", input: "doc:a#viewer@user:bo[on_fl", code: 4},
		{command: "delete doc:a viewer user:bo --must-match doc:a", code: 2, stderr: "no preconditions"},
		{command: "import - --dry-run", input: "doc:{k}#viewer@user:{a}\n", stderr: "1 to add"},
		{command: "import -", input: `doc:k#viewer@user:a[on_floor:{"wanted":1,"wanted":2}]`, code: 4, stderr: "wanted"},
		{command: "import -", input: tuplesStoreFile, code: 4, stderr: "import openfga"},
		{command: "import - --batch 500", input: manyViewers(1001) + `doc:a@b.pdf#viewer@user:zoë@example.com[on_floor]`, stdout: "3 transactions"},
		{command: "read doc:a@b.pdf", stdout: "on_floor"},
		{command: "touch doc:a@b.pdf viewer user:zoë@example.com --yes"},
		{command: "delete -", input: manyViewers(1001), stderr: "1,?001 relationships deleted"},
		{command: "export", stderr: "exported 2 "},
	})
	d.roundTrip()

	// An unset variable must not select the main schema.
	unset := &tupleData{t, append(slices.Clone(d.flags[:2]), "--store=")}
	unset.call("relationship touch doc:a viewer user:bo", "", 2)

	withoutCondition := strings.Replace(tuplesStoreFile, "user with on_floor, ", "", 1)
	withoutCondition, _, _ = strings.Cut(withoutCondition, "  condition")
	(&tupleData{t, d.flags[:2]}).call("import openfga FILE", withoutCondition, 0)
	d.follow([]tupleStep{
		{command: "export", stdout: `^.*\n$`, stderr: "left out 1 tuple"},
		{command: "read doc", stdout: `^(.*\n){2}$`},
	})
}

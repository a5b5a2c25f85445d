package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/cli/nodeserver"
	"github.com/pemba-authz/pemba/internal/testenv"
)

const firstLoadSchema = `use expiration
use constraint
definition user {}
definition team {
	relation member: user
}
caveat on_floor(floor int, wanted int) { floor == wanted }
definition doc {
	relation viewer: user | user with on_floor | user with expiration | team#member
	relation banned: user
	relation owner: user
	constraint one_owner = at_most_one(owner)
	permission view = viewer - banned
}
`

const firstLoadModel = `model
  schema 1.1
type user
type team
  relations
    define member: [user]
type doc
  relations
    define viewer: [user, user with on_floor, team#member]
    define banned: [user]
    define owner: [user]
    define view: viewer but not banned
condition on_floor(floor: int, wanted: int) {
  floor == wanted
}
`

func tempFile(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// newFirstLoad returns a directory that does not exist, and the command that creates it, without its input.
func newFirstLoad(t *testing.T, inStore bool) (*tupleData, string) {
	d := &tupleData{t, []string{"--data-dir", filepath.Join(t.TempDir(), "data")}}
	if !inStore {
		return d, "relationship import --schema " + tempFile(t, "schema.zed", firstLoadSchema)
	}
	d.flags = append(d.flags, "--store", "docs")
	return d, "relationship import --schema " + tempFile(t, "model.fga", firstLoadModel)
}

// newEmptyTarget has the schema or model of newFirstLoad.
func newEmptyTarget(t *testing.T, inStore bool) *tupleData {
	d := newTupleData(t, inStore)
	if inStore {
		d.call("schema write FILE", firstLoadModel, 0)
	} else {
		d.call("schema write FILE", firstLoadSchema, 0)
	}
	return d
}

// oddInputs each have a rule of their own, in the main schema or in a store.
var oddInputs = []struct{ flag, lines string }{
	{"", "doc:a#viewer@user:ana[on_floor:{\"floor\":2}]\ndoc:a#viewer@user:ana"},
	{"--as-is", "doc:a#viewer@user:ana[on_floor:{\"floor\":2}]\ndoc:a#viewer@user:ana"},
	{"--create", "doc:a#owner@user:ana\ndoc:a#owner@user:ana"},
	{"--create", "doc:a#owner@user:ana"},
	{"", "doc:a#owner@user:ana\ndoc:a#owner@user:ana"},
	{"", "doc:a#owner@user:ana\ndoc:a#owner@user:bo"},
	{"", "doc:z#owner@user:ana\ndoc:z#owner@user:bo"},
	{"", "doc:a#viewer@user:ana[on_floor:{\"floor\":2}]\ndoc:a#viewer@user:ana[on_floor:{\"floor\":2.0}]"},
	{"", "doc:a#viewer@user:1E+17"},
	{"--as-is", "doc:a#viewer@user:1E+17"},
	{"", "doc:a#viewer@user:ana[expiration:2090-01-01T00:00:00.123456789+02:00]"},
	{"", "doc:a#viewer@user:ana[expiration:2001-01-01T00:00:00Z]"},
	{"", "doc:a#viewer@user:ana[expiration:0001-01-01T00:00:00Z]"},
	{"", `doc:a#viewer@user:ana[on_floor:{"floor":9007199254740993}]`},
	{"", `doc:a#viewer@user:ana[on_floor:{"floor":1e18}]`},
	{"", `doc:a#viewer@user:ana[on_floor:{"floor":"high"}]`},
	{"", `doc:a#viewer@user:ana[on_floor:{}]`},
	{"--as-is", "doc:a#view@user:ana"},
	{"", "doc:a#viewer@user:ana@example.com"},
	{"", "doc:a#viewer@user:" + strings.Repeat("x", 600)},
	{"", "doc:a#viewer"},
}

// randomLines repeats some of its lines if repeats is set.
func randomLines(rng *rand.Rand, count int, repeats bool) (lines []string) {
	for i := range count {
		if repeats {
			i = rng.IntN(count)
		}
		kinds := []string{"doc:d%d#viewer@user:u%d", "doc:d%d#banned@user:u%d", "doc:d%d#viewer@team:t%d#member", "team:t%d#member@user:u%d",
			`doc:d%d#viewer@user:u%d[on_floor:{"floor":1.0}]`}
		lines = append(lines, fmt.Sprintf(kinds[i%len(kinds)], i%17, i))
	}
	rng.Shuffle(len(lines), func(i, j int) { lines[i], lines[j] = lines[j], lines[i] })
	return lines
}

// contents verifies a directory, and describes its data. The state hash also covers what has expired,
// but that of a store depends on its id and on the time.
func (d *tupleData) contents() string {
	text, _ := d.call("relationship export", "", 0)
	ctx := d.t.Context()
	err := (&cli.App{Stderr: io.Discard, NewNodeServer: nodeserver.New}).WithNode(ctx, d.flags[1], false, func(n *cli.Node) error {
		if err := n.Replica.Verify(ctx, nil); err != nil {
			return err
		}
		if slices.Contains(d.flags, "--store") {
			changes, err := loggedChanges(ctx, cli.NewClient(n.Conn))
			text += strings.Join(changes, "\n")
			return err
		}
		members, err := n.Replica.StateHash(ctx, n.Replica.Head())
		if err == nil {
			text += fmt.Sprint(members[0].Hash)
		}
		return err
	})
	if err != nil {
		d.t.Fatal(err)
	}
	return text
}

// loggedChanges returns what OpenFGA's ReadChanges lists, sorted.
func loggedChanges(ctx context.Context, cl *cli.Client) (all []string, _ error) {
	id, err := cl.FindStore(ctx, "docs")
	if err != nil {
		return nil, err
	}
	for token := ""; ; {
		page, err := cl.OpenFGA.ReadChanges(ctx, &fga.ReadChangesRequest{StoreId: id, ContinuationToken: token})
		if len(page.GetChanges()) == 0 {
			slices.Sort(all)
			return all, err
		}
		for _, c := range page.Changes {
			key := c.TupleKey
			all = append(all, fmt.Sprint(c.Operation, key.Object, key.Relation, key.User, key.Condition.GetContext().AsMap()))
		}
		token = page.ContinuationToken
	}
}

// compareLoads imports an input in both ways, and returns the exit code.
func compareLoads(t *testing.T, inStore bool, arguments, input string) int {
	t.Helper()
	ordinary := newEmptyTarget(t, inStore)
	var said strings.Builder
	code := run(slices.Concat([]string{"relationship", "import", "-"}, strings.Fields(arguments)[1:], ordinary.flags), strings.NewReader(input), io.Discard, &said)
	first, command := newFirstLoad(t, inStore)
	_, stderr := first.call(command+" "+arguments, input, code)
	for _, line := range regexp.MustCompile(`line \d+.*`).FindAllString(said.String(), -1) {
		if !strings.Contains(stderr, line) {
			t.Errorf("the first load does not say %q, but %q", line, stderr)
		}
	}
	if code != 0 {
		if _, err := os.Stat(first.flags[1]); !os.IsNotExist(err) {
			t.Errorf("a refused load has left its directory: %v", err)
		}
	} else if got, want := first.contents(), ordinary.contents(); got != want {
		t.Errorf("the first load has\n%.2000s\nthe ordinary import has\n%.2000s", got, want)
	}
	return code
}

func TestFirstLoadEqualsImport(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	for _, inStore := range []bool{false, true} {
		codes := map[int]int{}
		for seed, c := range oddInputs {
			if testing.Short() && seed == 3 {
				break
			}
			t.Run(fmt.Sprintf("store=%v/%d", inStore, seed), func(t *testing.T) {
				rng := rand.New(rand.NewPCG(uint64(seed), 0))
				lines := randomLines(rng, 1+rng.IntN(300), c.flag != "--create")
				lines = slices.Insert(lines, rng.IntN(len(lines)), c.lines)
				source := []string{"FILE ", "- "}[rng.IntN(2)]
				codes[compareLoads(t, inStore, source+c.flag, strings.Join(lines, "\n")+"\n")]++
			})
		}
		if codes[cli.ExitOK] == 0 || codes[cli.ExitRefused] == 0 {
			t.Errorf("the inputs are one-sided: %v", codes)
		}
	}
}

func TestFirstLoadFormats(t *testing.T) {
	testenv.Long(t, "creates many data directories")
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	for _, inStore := range []bool{false, true} {
		d, command := newFirstLoad(t, inStore)
		d.call(command+" -", strings.Join(randomLines(rand.New(rand.NewPCG(1, 0)), 20, true), "\n"), 0)
		for _, format := range []string{"json", "jsonl", "yaml", "csv", "table"} {
			exported, _ := d.call("relationship export -o "+format, "", 0)
			if code := compareLoads(t, inStore, "FILE", exported); code != 0 {
				t.Errorf("%s: exit code %d", format, code)
			}
		}
		for _, input := range []string{"", "relationships: |-\n  doc:a#viewer@user:ana\n", "resource,relation,subject_type,subject_id\ndoc:a,viewer,user,NULL\n"} {
			compareLoads(t, inStore, "-", input)
		}
	}
}

func TestFirstLoadDirectory(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	const line = "doc:a#viewer@user:ana\n"
	d, command := newFirstLoad(t, false)
	d.call(command+" - --dry-run", line, cli.ExitUsage)
	d.call(command+" - --store docs", line, cli.ExitRefused)
	refuted := strings.Replace(firstLoadSchema, "\tpermission view", "\t// property only_banned = implies(view, banned)\n\tpermission view", 1)
	if _, stderr := d.call("relationship import - --schema FILE", refuted, cli.ExitRefused); !strings.Contains(stderr, "banned") {
		t.Errorf("a false property: %s", stderr)
	}
	if _, stderr := d.call(command+" FILE", line, 0); !strings.Contains(stderr, "this needs about 88 B of disk space") {
		t.Errorf("no estimate: %s", stderr)
	}
	d.call(command+" -", "doc:b#viewer@user:bo\n", cli.ExitConflict)
	d.follow([]tupleStep{
		{command: "touch doc:c#viewer@user:cy"},
		{command: "export", stdout: exactLines("doc:a#viewer@user:ana", "doc:c#viewer@user:cy")},
	})

	const id = "01HVMMBCMGZNT3SED4Z17ECXCA"
	d, command = newFirstLoad(t, true)
	d.flags[3] = id
	if stdout, _ := d.call(command+" -", line+line, 0); !strings.HasSuffix(stdout, "\nstore "+id+"\n") || !strings.Contains(stdout, ": 1 ") {
		t.Errorf("the store has another id, or the repetition was counted: %s", stdout)
	}
	d.follow([]tupleStep{
		{command: "touch doc:c#viewer@user:cy"},
		{command: "export", stdout: exactLines("doc:a#viewer@user:ana", "doc:c#viewer@user:cy")},
	})
}

func TestFirstLoadHint(t *testing.T) {
	testenv.Long(t, "creates many data directories")
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	const line = "doc:a#viewer@user:ana\n"
	large := line + strings.Repeat("//"+strings.Repeat("x", 1<<10)+"\n", 32<<10)
	for _, inStore := range []bool{false, true} {
		d := newTupleData(t, inStore)
		for i, want := range []bool{true, false} {
			if _, stderr := d.call("relationship import FILE", large, 0); strings.Contains(stderr, "--schema") != want {
				t.Errorf("import %d: %q", i, stderr)
			}
		}
		if _, stderr := newTupleData(t, inStore).call("relationship import FILE", line, 0); strings.Contains(stderr, "--schema") {
			t.Errorf("a small import: %q", stderr)
		}
	}
}

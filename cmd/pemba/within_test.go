package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const withinSchema = `definition user {}
definition org {
	relation member: user
}
definition team {
	relation org: org
	relation member: user
}
definition binding {
	relation holder: user
}
definition folder {
	relation org: org
	relation binding: binding
	relation viewer: user
	permission view = viewer + binding->holder
}
definition doc {
	relation folder: folder
	relation viewer: user | team#member
	relation banned: user
	relation guest: user
	permission view = (viewer + guest + folder->view) - banned
}
`

const withinModel = `model
  schema 1.1
type user
type org
  relations
    define member: [user]
type team
  relations
    define org: [org]
    define member: [user]
type binding
  relations
    define holder: [user]
type folder
  relations
    define org: [org]
    define binding: [binding]
    define viewer: [user]
    define view: viewer or holder from binding
type doc
  relations
    define folder: [folder]
    define viewer: [user, team#member]
    define banned: [user]
    define guest: [user]
    define view: (viewer or guest or view from folder) but not banned
`

const withinData = `org:acme#member@user:bo
org:other#member@user:bo
team:ops#org@org:acme
team:ops#member@user:bo
binding:b1#holder@user:bo
binding:b1#holder@user:cy
folder:plans#org@org:acme
folder:plans#binding@binding:b1
folder:far#org@org:other
folder:far#viewer@user:bo
doc:q1#folder@folder:plans
doc:q1#viewer@user:bo
doc:q1#viewer@team:ops#member
doc:q2#folder@folder:plans
doc:q2#banned@user:bo
doc:q2#guest@user:cy
doc:q3#folder@folder:plans
doc:q3#guest@user:bo
`

const (
	withinParents = " --cascade team#org,folder#org,doc#folder"
	withinLinks   = withinParents + " --owns folder#binding"
	completeLinks = `--cascade 'doc#folder' --cascade 'folder#org' --cascade 'team#org' --owns 'folder#binding'\n`
	withinAcme    = " --within org:acme" + withinLinks
)

// withinStep is a command of `pemba relationship`. The patterns apply to both of its outputs.
type withinStep struct {
	command    string // LAST is the revision that the last delete printed
	code       int
	has, lacks []string
}

var withinSteps = []withinStep{
	{"export" + withinAcme, 0, []string{`(?m)^doc:q2#banned@user:bo$`, `(?m)^binding:b1#holder@user:cy$`, `exported 15 `}, []string{`org:other`, `folder:far`}},
	{"export --within org:acme --cascade team#org,folder#org --owns folder#binding", 3, []string{`of doc:q\d, .*add --cascade doc#folder,`}, []string{`@user`}},
	{"export --within org:acme" + withinParents, 3, []string{`of binding:b1, .*add --owns folder#binding,`}, nil},
	{"export --within org:acne" + withinLinks, 3, []string{`org:acne has no `}, nil},
	{"export --within org:acme", 3, []string{`command is: pemba relationship export .*--within org:acme ` + completeLinks}, []string{`@user`}},
	{"changes --within org:acme", 3, []string{`command is: pemba relationship changes .*` + completeLinks}, nil},
	{"delete-object user:bo --within org:acme --yes --fail-on remaining", 3, []string{`delete-object user:bo --fail-on remaining .*--within org:acme --yes ` + completeLinks}, []string{`undo`}},
	{"delete-object user:bo --within org:acme --yes", 3, []string{completeLinks}, []string{`undo`, `deleted`}},
	{"export --within org:acme --allow-remaining", 0, []string{`exported 3 `}, nil},
	{"export --within binding:b1 --own-only --allow-remaining", 0, []string{`exported 2 `}, nil},
	{"export --within doc:q3", 0, []string{`exported 2 `}, nil},
	{"delete-object org:acme --yes --cascade team#org", 3, []string{`nothing was deleted, because the grants of (folder|doc):`, `add --cascade doc#folder --cascade folder#org;`}, []string{`undo`}},
	{"delete-object org:acme --dry-run --cascade folder#org,doc#folder --owns folder#binding", 3, []string{`grants of team:ops `, `add --cascade team#org;`}, nil},
	{"delete-object org:acme --yes" + withinParents, 3, []string{`grants of binding:b1 `, `add --owns folder#binding;`}, nil},
	{"delete-object org:acme --dry-run --cascade team#org --allow-remaining", 0, []string{`folder#org: 1 link`}, nil},
	{"read @user:cy" + withinAcme, 0, []string{`^binding:b1#holder@user:cy\ndoc:q2#guest@user:cy\n$|^doc:q2#guest@user:cy\nbinding:b1#holder@user:cy\n$`}, nil},
	{"read doc viewer" + withinAcme, 0, []string{`doc:q1#viewer@team:ops#member`}, []string{`banned`, `#folder`}},
	{"read doc veiwer" + withinAcme, 4, []string{`did you mean .viewer.`}, nil},

	{"delete-object user:bo --dry-run" + withinAcme, 0, []string{`would lose 5 `, `- doc:q1 view user:bo`, `restrict access:\n  doc:q2#banned@user:bo\n`, `\(binding: 1\)`}, []string{`folder:far`, `incomplete`}},
	{"delete-object user:bo --dry-run -o json" + withinAcme, 0, []string{`"doc#banned"`}, nil},
	{"delete-object user:bo" + withinAcme, 2, []string{`would lose 5 \w+ within org:acme: confirm with`}, nil},
	{"delete-object usr:bo --yes" + withinAcme, 4, []string{`.usr. not found`}, nil},
	{"delete-object user:bo --yes --within org:acne" + withinLinks, 3, []string{`org:acne has no `}, nil},
	{"delete-object folder:plans --yes" + withinAcme, 4, []string{`folder:plans is the parent of doc:q\d`}, nil},
	{"delete-object user:bo --yes --fail-on remaining --within org:acme" + withinParents, 3, []string{`user:bo keeps view on folder:plans`, `with --owns folder#binding if`}, nil},
	{"read @user:bo", 0, []string{`org:acme#member`, `doc:q1#viewer`}, nil},

	// A forgotten relation leaves access, and a repetition completes the removal.
	{"delete-object user:bo --yes --within org:acme --cascade team#org,folder#org --owns folder#binding", 3, []string{`3 \w+ of user:bo deleted`, `user:bo keeps doc#view on 2 objects`, `3 \w+ on doc\n`, `with --cascade doc#folder if`}, nil},
	{"undo LAST --whole --yes", 0, []string{`3 restored`}, nil},
	{"delete-object user:bo --yes" + withinAcme, 0, []string{`5 \w+ of user:bo deleted within org:acme`, `pemba relationship undo `}, []string{`keeps`}},
	{"read @user:bo", 0, []string{`doc:q2#banned`, `org:other#member`, `folder:far#viewer`}, []string{`org:acme`, `team:`, `binding:`, `doc:q[13]`}},
	{"undo LAST --whole --yes", 0, []string{`5 restored`}, nil},

	// The undo of an earlier mistake does not readmit a member who was removed since.
	{"delete-object doc:q2 --yes", 0, nil, nil},
	{"delete-object user:cy --yes" + withinAcme, 0, []string{`1 \w+ of user:cy deleted`}, nil},
	{"undo EARLIER --whole --yes", 6, []string{`2 restored`, `skip +doc:q2#guest@user:cy`}, nil},
	{"read @user:cy", 0, nil, []string{`doc:`}},

	{"delete-object org:acme --yes" + withinLinks, 0, []string{`7 objects \(binding: 1, doc: 3, folder: 1, org: 1, team: 1\) and 13 `}, nil},
	{"export", 0, []string{`exported 3 `}, []string{`binding`}},
}

// withinTest runs commands on the main schema or a store of its own data directory.
type withinTest struct {
	*testing.T
	dir       string
	store     string   // the flag, if any
	revisions []string // of the deletes
}

func (w *withinTest) run(command string) (output string, code int) {
	c := exec.Command("pemba", strings.Fields(command)...)
	c.Dir = w.dir
	c.Env = append(os.Environ(), "PEMBA_DATA_DIR=data", "PEMBA_CACHE_SIZE=16MiB", "XDG_CONFIG_HOME="+w.dir, raceOptions+"="+raceAtOnce)
	out, err := c.CombinedOutput()
	if c.ProcessState == nil {
		w.Fatal(err)
	}
	return string(out), c.ProcessState.ExitCode()
}

// load runs a command whose last argument is a file.
func (w *withinTest) load(command, name, content string) {
	if err := os.WriteFile(filepath.Join(w.dir, name), []byte(content), 0o600); err != nil {
		w.Fatal(err)
	}
	if output, code := w.run(command + " " + name); code != 0 {
		w.Fatalf("%s: exit code %d\n%s", command, code, output)
	}
}

// loadStore adds a model and tuples to the test's store.
func (w *withinTest) loadStore(model, data string) {
	w.store = " --store docs"
	file := "name: docs\nmodel: |\n  " + strings.ReplaceAll(model, "\n", "\n  ") + "\ntuples:\n"
	for line := range strings.FieldsSeq(data) {
		object, rest, _ := strings.Cut(line, "#")
		relation, user, _ := strings.Cut(rest, "@")
		file += fmt.Sprintf("  - {object: %q, relation: %s, user: %q}\n", object, relation, user)
	}
	w.load("import openfga --store 01F00000000000000000000001", "docs.fga.yaml", file)
}

// storedName finds the prefix of a store's types, and the mark of its direct relations.
var storedName = regexp.MustCompile(`~|\w:(org|team|binding|folder|doc|user)\b|#\w+:(@|"|,| on | if )|(viewer|guest|holder|member): on `)

var deleteRevision = regexp.MustCompile(`(?m)^revision (\d+)`)

func (w *withinTest) check(steps []withinStep) {
	w.revisions = []string{"", ""}
	for _, s := range steps {
		n := len(w.revisions)
		command := strings.NewReplacer("LAST", w.revisions[n-1], "EARLIER", w.revisions[n-2]).Replace(s.command)
		output, code := w.run("relationship " + command + w.store)
		if m := deleteRevision.FindStringSubmatch(output); m != nil && strings.HasPrefix(command, "delete") {
			w.revisions = append(w.revisions, m[1])
		}
		var faults []string
		if code != s.code {
			faults = append(faults, fmt.Sprintf("exit code %d, want %d", code, s.code))
		}
		for _, pattern := range s.has {
			if !regexp.MustCompile(pattern).MatchString(output) {
				faults = append(faults, "lacks "+pattern)
			}
		}
		for _, pattern := range append([]string{storedName.String()}, s.lacks...) {
			if regexp.MustCompile(pattern).MatchString(output) {
				faults = append(faults, "has "+pattern)
			}
		}
		if len(faults) > 0 {
			w.Errorf("%s: %s\n%s", command, strings.Join(faults, "; "), output)
		}
	}
}

func TestWithin(t *testing.T) {
	t.Run("main schema", func(t *testing.T) {
		w := &withinTest{T: t, dir: t.TempDir()}
		w.load("schema write", "schema.zed", withinSchema)
		w.load("relationship import", "data.txt", withinData)
		w.check(withinSteps)
	})
	t.Run("store", func(t *testing.T) {
		w := &withinTest{T: t, dir: t.TempDir()}
		w.loadStore(withinModel, withinData)
		w.check(withinSteps)
	})
}

// An application may still use an earlier model, so its grants must go, and its bans must stay.
func TestWithinUnderAllModels(t *testing.T) {
	w := &withinTest{T: t, dir: t.TempDir()}
	w.loadStore(withinModel, withinData+"org:auth0|x#member@user:bo@example.com\n")
	next := strings.NewReplacer(
		"    define guest: [user]\n", "", "    define banned: [user]\n", "",
		"(viewer or guest or view from folder) but not banned", "viewer or view from folder",
	)
	w.loadStore(next.Replace(withinModel), "org:other#member@user:bo")
	w.check([]withinStep{
		{"export" + withinAcme, 0, []string{`left out 3 tuples`, `exported 12 `}, []string{`#guest@`}},
		{"read doc guest" + withinAcme, 0, []string{`doc:q3#guest@user:bo`}, nil},
		{"delete-object user:bo --yes" + withinAcme, 0, []string{`5 tuples of user:bo deleted`}, nil},
		{"read @user:bo", 0, []string{`doc:q2#banned`}, []string{`guest`}},
		{"read @user:bo@example.com --within org:auth0|x" + withinLinks, 0, []string{`^org:auth0\|x#member@user:bo@example.com\n$`}, nil},
		{"delete-object user:bo@example.com --yes --within org:auth0|x" + withinLinks, 0, []string{`1 tuple of user:bo@example.com deleted`}, nil},
	})
}

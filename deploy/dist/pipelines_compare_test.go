package main

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// These names would do harm, or fall apart, if a shell read them as code.
const (
	targetBranch = "release/$(touch${IFS}ran);'1"
	schemaFolder = "auth, $(touch ran) é"
	rootSchema   = schemaFolder + "/schema.zed"
	partSchema   = schemaFolder + "/document.zed"
)

// history makes a repository in which the target has widened `edit` since the branches began.
// The branch `widens` widens `view`, in an imported file. Each branch has a merge as a pull request does.
const history = `
commit() { git add -A; git commit -q --allow-empty -m change; }
edit() { sed "$1" "$2" >new; mv new "$2"; }
git init -q -b "$TARGET"
git config user.name Ana
git config user.email ana@example.com
mkdir "$FOLDER"
printf 'use import\n\nimport "document.zed"\n\ndefinition user {}\n' >"$ROOT"
printf 'definition document {\n  relation owner: user\n  relation guest: user\n  permission view = owner\n\n\n\n  permission edit = owner\n}\n' >"$PART"
printf "schema: '1.2'\ncontents:\n  - core.fga\n" >fga.mod
printf 'module core\n\ntype user\n\ntype folder\n  relations\n    define viewer: [user]\n' >core.fga
echo '*.zed export-ignore' >.gitattributes
echo 'definition user {}' >other.zed
printf 'model\n  schema 1.1\ntype user\ntype file\n  relations\n    define owner: [user]\n    define guest: [user]\n    define read: owner\n' >model.fga
printf 'definition user {}\ndefinition file {\n  relation owner: user\n  relation guest: user\n  permission read = owner\n}\n' >single.zed
commit
git tag start
edit 's/edit = owner/edit = owner + guest/' "$PART"
commit
commit
for branch in widens harmless adds moves opens breaks splits splits-wider modules wraps adds-beside drops-part; do
	git checkout -q -b $branch start
	case $branch in
	widens | moves) edit 's/view = owner/view = owner + guest/' "$PART" ;;
	adds) echo 'definition team {}' >new.zed ;;
	opens) edit 's/.user.$/[user, user:*]/' core.fga ;;
	breaks) edit 's/view = owner/view = nobody/' "$PART" ;;
	splits*)
		git mv single.zed file.zed
		printf 'use import\nimport "file.zed"\n' >root.zed
		[ $branch = splits ] || edit 's/read = owner/read = owner + guest/' file.zed
		;;
	modules)
		edit '1d; s/  schema 1.1/module file/; s/read: owner/read: owner or guest/' model.fga
		mkdir modular
		mv model.fga modular/file.fga
		printf "schema: '1.2'\ncontents:\n  - file.fga\n" >modular/fga.mod
		;;
	wraps)
		printf 'use import\nimport "single.zed"\n' >root.zed
		edit 's/read = owner/read = owner + guest/' single.zed
		;;
	adds-beside)
		echo 'definition team {}' >new.zed
		edit 's/read: owner/read: owner or guest/' model.fga
		git mv single.zed moved.zed
		;;
	drops-part)
		echo 'definition team {}' >new.zed
		git mv "$PART" "$FOLDER/renamed.zed"
		;;
	esac
	[ $branch != moves ] || git mv "$ROOT" "$FOLDER/moved.zed"
	commit
	commit
	git checkout -q -b merge/$branch "$TARGET"
	git merge -q --no-ff -m merge $branch
done
git checkout -q "$TARGET"
edit 's/relation guest: user/relation guest: user | user:*/' "$PART"
commit
`

func shell(t *testing.T, dir, script string, variables map[string]string) string {
	t.Helper()
	r := step(t, dir, "set -e\n"+script, variables)
	if r.code != 0 {
		t.Fatalf("%s\n%s", script, r.log)
	}
	return strings.TrimSpace(r.log)
}

// pipeline is a way in which a CI system checks out a branch. In its variables, HEAD stands for
// the commit of the checkout, PARENT for the target's commit in a merge, and START for the branch's start.
type pipeline struct {
	run       runJob
	merged    bool
	variables map[string]string
	target    string // the input target-branch
	deepens   bool
}

var pipelines = map[string]pipeline{
	"GitHub pull request": {run: runAction, merged: true, variables: map[string]string{
		"GITHUB_SHA": "HEAD", "GITHUB_REF": "refs/pull/1/merge", "GITHUB_BASE_REF": targetBranch,
	}},
	"GitHub head of pull request": {run: runAction, deepens: true, variables: map[string]string{
		"GITHUB_SHA": "PARENT", "GITHUB_REF": "refs/pull/1/merge", "GITHUB_BASE_REF": targetBranch,
	}},
	"GitHub merge queue": {run: runAction, merged: true, variables: map[string]string{
		"GITHUB_SHA": "HEAD", "github.event.merge_group.base_sha": "PARENT",
	}},
	"GitHub push": {run: runAction, deepens: true, variables: map[string]string{
		"GITHUB_SHA": "HEAD", "github.event.repository.default_branch": targetBranch,
	}},
	"GitHub named target": {run: runAction, deepens: true, target: targetBranch, variables: map[string]string{
		"github.event.repository.default_branch": "widens",
	}},
	"GitLab merge request": {run: runGitLabJob, variables: map[string]string{
		"CI_MERGE_REQUEST_TARGET_BRANCH_SHA": "", "CI_MERGE_REQUEST_DIFF_BASE_SHA": "START",
	}},
	"GitLab merged result": {run: runGitLabJob, merged: true, variables: map[string]string{
		"CI_MERGE_REQUEST_TARGET_BRANCH_SHA": "PARENT", "CI_MERGE_REQUEST_DIFF_BASE_SHA": "START",
	}},
	"GitLab branch":       {run: runGitLabJob, deepens: true, variables: map[string]string{"CI_DEFAULT_BRANCH": targetBranch}},
	"GitLab named target": {run: runGitLabJob, deepens: true, target: targetBranch, variables: map[string]string{"CI_DEFAULT_BRANCH": "widens"}},
}

// compare runs the job in a shallow clone of a branch, after the script prepare.
func (p pipeline) compare(t *testing.T, origin, branch, prepare string, inputs map[string]string) jobResult {
	t.Helper()
	if p.merged {
		branch = "merge/" + branch
	}
	dir := t.TempDir()
	shell(t, dir, `git clone -q --depth 1 --no-tags -b "$BRANCH" "file://$ORIGIN" .`+"\n"+prepare, map[string]string{"BRANCH": branch, "ORIGIN": origin})
	commits := strings.Fields(shell(t, origin, `git rev-parse "$BRANCH" merge/widens^1 start`, map[string]string{"BRANCH": branch}))
	variables := map[string]string{}
	for name, value := range p.variables {
		variables[name] = strings.NewReplacer("HEAD", commits[0], "PARENT", commits[1], "START", commits[2]).Replace(value)
	}
	if before, ok := variables["github.event.before"]; ok {
		variables["GITHUB_EVENT_PATH"] = filepath.Join(t.TempDir(), "event.json")
		event := `{"before": "` + before + `", "head_commit": {"message": "\"before\": \"0\""}}`
		if err := os.WriteFile(variables["GITHUB_EVENT_PATH"], []byte(event), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	all := map[string]string{"files": "other.zed", "compare": rootSchema, "target-branch": p.target}
	maps.Copy(all, inputs)
	const state = "git rev-parse HEAD; git status --porcelain --untracked-files=no"
	before := shell(t, dir, state, nil)
	r := p.run(t, dir, all, variables)
	if after := shell(t, dir, state, nil); after != before {
		t.Errorf("the checkout changed from\n%s\nto\n%s", before, after)
	}
	if _, err := os.Stat(filepath.Join(dir, "ran")); err == nil {
		t.Error("a name ran as a command")
	}
	if !p.deepens && shell(t, dir, "git rev-parse --is-shallow-repository", nil) != "true" {
		t.Error("the whole history was fetched")
	}
	return r
}

func repository(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	shell(t, dir, history, map[string]string{"TARGET": targetBranch, "FOLDER": schemaFolder, "ROOT": rootSchema, "PART": partSchema})
	return dir
}

func TestJobsFindTarget(t *testing.T) {
	t.Parallel()
	origin := repository(t)
	for name, p := range pipelines {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			strict := map[string]string{"fail-on": "gain,loss"}
			r := p.compare(t, origin, "widens", "", strict)
			if r.code != 3 || len(r.marks) != 1 || !r.marked(partSchema, 4, "document#view") || !strings.Contains(r.log, "#guest@") {
				t.Errorf("a gain: %+v", r)
			}
			r = p.compare(t, origin, "harmless", "", strict)
			if r.code != 0 || len(r.marks) > 0 {
				t.Errorf("a change of the target: %+v", r)
			}
			r = p.compare(t, origin, "widens", "git remote set-url origin missing", nil)
			if r.code != 1 || !strings.Contains(r.log, "Cannot fetch") {
				t.Errorf("a failed fetch: %+v", r)
			}
		})
	}
}

func TestJobsCompare(t *testing.T) {
	t.Parallel()
	origin := repository(t)
	type inputs = map[string]string
	for _, system := range []string{"GitHub pull request", "GitLab merge request"} {
		for name, c := range map[string]struct {
			branch, prepare string
			inputs          inputs
			code, marks     int
			log             string
		}{
			"only annotates":    {branch: "widens", marks: 1},
			"fails on a loss":   {branch: "widens", inputs: inputs{"fail-on": "loss"}, marks: 1},
			"several schemas":   {branch: "widens", inputs: inputs{"compare": "other.zed\n./" + rootSchema + "\nother.zed\n", "fail-on": "gain"}, code: 3, marks: 1},
			"sparse checkout":   {branch: "widens", prepare: "git sparse-checkout set auth*", inputs: inputs{"fail-on": "gain"}, code: 3, marks: 1},
			"new schema":        {branch: "adds", inputs: inputs{"compare": "new.zed", "fail-on": "gain,loss"}, log: "new.zed is new on this branch"},
			"moved schema":      {branch: "moves", inputs: inputs{"compare": schemaFolder + "/moved.zed", "fail-on": "gain"}, code: 3, marks: 1},
			"split":             {branch: "splits", inputs: inputs{"compare": "root.zed", "fail-on": "gain,loss"}, log: "Comparing root.zed with single.zed"},
			"split and wider":   {branch: "splits-wider", inputs: inputs{"compare": "root.zed", "fail-on": "gain"}, code: 3, marks: 1},
			"made modular":      {branch: "modules", inputs: inputs{"compare": "modular/fga.mod", "fail-on": "gain"}, code: 3, marks: 1},
			"new root":          {branch: "wraps", inputs: inputs{"compare": "root.zed", "fail-on": "gain"}, code: 3, marks: 1},
			"new beside others": {branch: "adds-beside", inputs: inputs{"compare": "new.zed\nmoved.zed", "fail-on": "gain,loss"}, log: "new.zed is new on this branch"},
			"replaces a part":   {branch: "drops-part", inputs: inputs{"compare": "new.zed", "fail-on": "gain"}, code: 1, log: "cannot be compared"},
			"OpenFGA modules":   {branch: "opens", inputs: inputs{"compare": "fga.mod", "fail-on": "gain"}, code: 3, marks: 1, log: "core.fga:7:"},
			"invalid schema":    {branch: "breaks", code: 4, log: "nobody"},
			"misspelled name":   {branch: "widens", inputs: inputs{"compare": "shema.zed"}, code: 1, log: "shema.zed is not a file"},
			"generated schema":  {branch: "widens", prepare: "cp other.zed made.zed", inputs: inputs{"compare": "made.zed"}, code: 1, log: "made.zed is not a file"},
			"no schema":         {branch: "widens", inputs: inputs{"compare": "", "fail-on": "gain"}, code: 1, log: "fail-on needs the input compare"},
			"unknown fail-on":   {branch: "widens", inputs: inputs{"fail-on": "gian"}, code: 2, log: "gian"},
			"a test fails too":  {branch: "widens", prepare: "echo 'definition team { relation member: usr }' >bad.zed", inputs: inputs{"files": "bad.zed"}, code: 3, marks: 2},
		} {
			t.Run(system+"/"+name, func(t *testing.T) {
				t.Parallel()
				r := pipelines[system].compare(t, origin, c.branch, c.prepare, c.inputs)
				if r.code != c.code || len(r.marks) != c.marks || !strings.Contains(r.log, c.log) {
					t.Errorf("%+v", r)
				}
			})
		}
	}
}

// TestJobsOnPush runs on the branch `widens`, whose gain is two commits old.
func TestJobsOnPush(t *testing.T) {
	t.Parallel()
	origin := repository(t)
	none := strings.Repeat("0", 40)
	for name, c := range map[string]struct {
		event, defaultBranch, target, before string
		code                                 int
		log                                  string
	}{
		"default branch": {event: "push", defaultBranch: "widens", before: "START", code: 3, log: "document#view"},
		"named target":   {event: "push", defaultBranch: "harmless", target: "widens", before: "START", code: 3, log: "document#view"},
		"forced":         {event: "push", defaultBranch: "widens", before: "PARENT", code: 3, log: "document#view"},
		"lost commit":    {event: "push", defaultBranch: "widens", before: strings.Repeat("1", 40), code: 1, log: "Cannot fetch"},
		"first push":     {event: "push", defaultBranch: "widens", before: none, log: "Nothing was compared"},
		"new branch":     {event: "push", defaultBranch: targetBranch, before: none, code: 3, log: "document#view"},
		"later push":     {event: "push", defaultBranch: targetBranch, before: "HEAD", code: 3, log: "document#view"},
		"merged branch":  {event: "push", defaultBranch: "merge/widens", before: none, log: "Nothing was compared"},
		"schedule":       {event: "schedule", defaultBranch: "widens", before: none, log: "Nothing was compared"},
	} {
		for system, p := range map[string]pipeline{
			"GitHub": {run: runAction, deepens: true, target: c.target, variables: map[string]string{
				"GITHUB_EVENT_NAME": c.event, "GITHUB_SHA": "HEAD", "GITHUB_REF": "refs/heads/widens",
				"github.event.before": c.before, "github.event.repository.default_branch": c.defaultBranch,
			}},
			"GitLab": {run: runGitLabJob, deepens: true, target: c.target, variables: map[string]string{
				"CI_COMMIT_BRANCH": "widens", "CI_COMMIT_BEFORE_SHA": c.before, "CI_DEFAULT_BRANCH": c.defaultBranch,
			}},
		} {
			t.Run(system+"/"+name, func(t *testing.T) {
				t.Parallel()
				r := p.compare(t, origin, "widens", "", map[string]string{"fail-on": "gain"})
				if r.code != c.code || !strings.Contains(r.log, c.log) {
					t.Errorf("%+v", r)
				}
			})
		}
	}
}

// TestGitHubActionNeedsThePullRequest has checkouts of the target, or of the default branch.
func TestGitHubActionNeedsThePullRequest(t *testing.T) {
	t.Parallel()
	origin := repository(t)
	for _, c := range []struct{ event, commit, checkout string }{
		{"pull_request_target", "HEAD", targetBranch},
		{"pull_request_target", "HEAD", "harmless"},
		{"pull_request_target", "START", targetBranch},
		{"pull_request", "START", targetBranch},
	} {
		p := pipeline{run: runAction, deepens: true, variables: map[string]string{
			"GITHUB_EVENT_NAME": c.event, "GITHUB_SHA": c.commit, "GITHUB_BASE_REF": targetBranch,
		}}
		r := p.compare(t, origin, c.checkout, "", nil)
		if r.code != 1 || !strings.Contains(r.log, "not the pull request") {
			t.Errorf("%v: %+v", c, r)
		}
	}
}

// TestGitHubActionInContainer has git take the workspace for another user's.
func TestGitHubActionInContainer(t *testing.T) {
	t.Parallel()
	p := pipelines["GitHub pull request"]
	p.variables = maps.Clone(p.variables)
	p.variables["GIT_TEST_ASSUME_DIFFERENT_OWNER"] = "1"
	// Git would distrust the origin too, so the checkout has the target's commit already.
	r := p.compare(t, repository(t), "widens", "git fetch -q --deepen 1", map[string]string{"fail-on": "gain"})
	if r.code != 3 || !r.marked(partSchema, 4, "document#view") {
		t.Errorf("%+v", r)
	}
}

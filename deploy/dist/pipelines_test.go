package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// releases serves the release as the place does that releases are downloaded from.
func releases(t *testing.T) string {
	t.Helper()
	s := httptest.NewServer(http.StripPrefix("/v"+version+"/", http.FileServer(http.Dir(made))))
	t.Cleanup(s.Close)
	return s.URL
}

// project is a folder with a file that holds and one that does not, whose name has a
// space.
func project(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	const file = "schema: |\n  definition user {}\n  definition document { relation viewer: user }\n" +
		"relationships: |\n  document:plan#viewer@user:bo\nassertions:\n  %s:\n    - document:plan#viewer@user:bo\n"
	for name, assertion := range map[string]string{"good.yaml": "assertTrue", "not good.yaml": "assertFalse"} {
		if err := os.WriteFile(filepath.Join(dir, name), fmt.Appendf(nil, file, assertion), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	const untested = "schema: |\n  definition user {}\n  definition document {\n    relation viewer: user\n    permission view = viewer\n  }\n" +
		"relationships: |\n  document:plan#viewer@user:bo\n"
	if err := os.WriteFile(filepath.Join(dir, "untested.yaml"), []byte(untested), 0o644); err != nil {
		t.Fatal(err)
	}
	return dir
}

// mark is an annotation, as a reviewer sees it.
type mark struct {
	file string
	line int
	text string
}

// jobResult is what a job leaves behind.
type jobResult struct {
	code  int
	log   string
	marks []mark
	junit string
}

func (r jobResult) marked(file string, line int, text string) bool {
	return slices.ContainsFunc(r.marks, func(m mark) bool {
		return m.file == file && m.line == line && strings.Contains(m.text, text)
	})
}

// runJob runs a job in a folder. The variables are those that the CI system sets.
type runJob func(t *testing.T, dir string, inputs, variables map[string]string) jobResult

// step runs a step of a pipeline, without the variables of a pipeline that runs this test.
func step(t *testing.T, dir, script string, variables map[string]string) jobResult {
	t.Helper()
	c := exec.CommandContext(t.Context(), "sh", "-c", script)
	c.Dir = dir
	c.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "TMPDIR=" + t.TempDir()}
	for name, value := range variables {
		c.Env = append(c.Env, name+"="+value)
	}
	out, err := c.CombinedOutput()
	if c.ProcessState == nil {
		t.Fatal(err)
	}
	return jobResult{code: c.ProcessState.ExitCode(), log: string(out)}
}

type declaredInputs map[string]struct{ Default string }

// value returns an input of a job, which downloads the release under test unless told otherwise.
func (d declaredInputs) value(t *testing.T, name string, given map[string]string) string {
	t.Helper()
	input, ok := d[name]
	if !ok {
		t.Fatalf("there is no input %s", name)
	}
	switch {
	case given[name] != "":
		return given[name]
	case name == "version":
		return version
	case name == "releases":
		return releases(t)
	}
	return input.Default
}

// runAction runs the step of the action as a runner of GitHub does. Variables whose names
// begin with "github." are values of that context.
func runAction(t *testing.T, dir string, inputs, variables map[string]string) jobResult {
	t.Helper()
	text, err := os.ReadFile("../actions/validate/action.yml")
	if err != nil {
		t.Fatal(err)
	}
	var action struct {
		Inputs declaredInputs
		Runs   struct {
			Steps []struct {
				Run string
				Env map[string]string
			}
		}
	}
	if err := yaml.Unmarshal(text, &action); err != nil {
		t.Fatal(err)
	}
	folder, err := filepath.Abs("../actions/validate")
	if err != nil {
		t.Fatal(err)
	}
	env := map[string]string{"GITHUB_ACTION_PATH": folder}
	maps.Copy(env, variables)
	for name, value := range action.Runs.Steps[0].Env {
		expression := strings.Trim(value, "${} ")
		if input, ok := strings.CutPrefix(expression, "inputs."); ok {
			env[name] = action.Inputs.value(t, input, inputs)
		} else {
			env[name] = variables[expression]
		}
	}
	r := step(t, dir, action.Runs.Steps[0].Run, env)
	command := regexp.MustCompile(`(?m)^::(?:error|warning|notice) file=([^,:]+),line=(\d+)(?:,col=\d+)?::(.+)$`)
	unescape := strings.NewReplacer("%25", "%", "%0A", "\n", "%3A", ":", "%2C", ",").Replace
	for _, m := range command.FindAllStringSubmatch(r.log, -1) {
		line, _ := strconv.Atoi(m[2]) // digits
		r.marks = append(r.marks, mark{unescape(m[1]), line, unescape(m[3])})
	}
	return r
}

type gitLabJob struct {
	BeforeScript []string `json:"before_script"`
	AfterScript  []string `json:"after_script"`
	Script       []string
	Variables    map[string]struct{ Value string }
	Artifacts    struct{ Reports map[string]string }
}

func readGitLabJob(t *testing.T) (declaredInputs, gitLabJob) {
	t.Helper()
	text, err := os.ReadFile("../gitlab/validate.yml")
	if err != nil {
		t.Fatal(err)
	}
	header, body, ok := strings.Cut(string(text), "\n---\n")
	if !ok {
		t.Fatal("the inputs stand apart from the job")
	}
	var spec struct {
		Spec struct{ Inputs declaredInputs }
	}
	if err := yaml.Unmarshal([]byte(header), &spec); err != nil {
		t.Fatal(err)
	}
	var jobs map[string]gitLabJob
	if err := yaml.Unmarshal([]byte(body), &jobs); err != nil {
		t.Fatal(err)
	}
	return spec.Spec.Inputs, jobs["pemba-validate"]
}

// runGitLabJob runs the script of the job as a runner of GitLab does.
func runGitLabJob(t *testing.T, dir string, inputs, variables map[string]string) jobResult {
	t.Helper()
	declared, job := readGitLabJob(t)
	fill := func(text string) string {
		return regexp.MustCompile(`\$\[\[ inputs\.[\w-]+ \]\]`).ReplaceAllStringFunc(text, func(use string) string {
			return declared.value(t, strings.TrimPrefix(strings.Fields(use)[1], "inputs."), inputs)
		})
	}
	env := map[string]string{}
	maps.Copy(env, variables)
	for name, variable := range job.Variables {
		env[name] = fill(variable.Value)
	}
	script := strings.ReplaceAll(strings.Join(job.Script, "\n"), "/tmp", t.TempDir()) // each job has its own container
	r := step(t, dir, "set -e\n"+fill(script), env)
	junit, err := os.ReadFile(filepath.Join(dir, job.Artifacts.Reports["junit"]))
	if err != nil {
		t.Fatalf("%v\n%s", err, r.log)
	}
	r.junit = string(junit)
	report, err := os.ReadFile(filepath.Join(dir, job.Artifacts.Reports["codequality"]))
	if err != nil {
		t.Fatal(err)
	}
	var issues []struct {
		Description string
		Location    struct {
			Path  string
			Lines struct{ Begin int }
		}
	}
	if err := json.Unmarshal(report, &issues); err != nil {
		t.Fatalf("%v\n%s", err, report)
	}
	for _, issue := range issues {
		r.marks = append(r.marks, mark{issue.Location.Path, issue.Location.Lines.Begin, issue.Description})
	}
	return r
}

func TestJobsValidate(t *testing.T) {
	t.Parallel()
	for name, job := range map[string]struct {
		run  runJob
		both string
	}{
		"GitHub": {runAction, "good.yaml\nnot good.yaml\n"},
		"GitLab": {runGitLabJob, "good.yaml 'not good.yaml'"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := project(t)
			r := job.run(t, dir, map[string]string{"files": "good.yaml", "version": "v" + version}, nil) // as the tag is called
			if r.code != 0 || len(r.marks) > 0 || strings.Contains(r.junit, "<failure") {
				t.Errorf("what holds: %+v", r)
			}
			for _, minimum := range []string{"", "0"} {
				r = job.run(t, dir, map[string]string{"files": job.both, "min-coverage": minimum}, nil)
				if r.code != 3 || !r.marked("not good.yaml", 8, "expected deny, got allow") || !strings.Contains(r.log, "FAIL not good.yaml:8") {
					t.Errorf("what does not hold: %+v", r)
				}
				if name == "GitLab" && !strings.Contains(r.junit, ">expected deny, got allow") {
					t.Errorf("the reason is not in the text of\n%s", r.junit)
				}
			}
			for minimum, code := range map[string]int{"0": 0, "50": 3} {
				r = job.run(t, dir, map[string]string{"files": "untested.yaml", "min-coverage": minimum}, nil)
				if r.code != code || !r.marked("untested.yaml", 5, "document:plan#view@user:bo") || strings.Count(r.log, "coverage: 0 %") != 1 {
					t.Errorf("minimum %s: %+v", minimum, r)
				}
			}
		})
	}
}

func TestJobsFailOnRefutedProperty(t *testing.T) {
	t.Parallel()
	const schema = "definition user {}\ndefinition document {\n  // property only_owners = implies(view, owner)\n" +
		"  relation owner: user\n  relation guest: user\n  permission view = owner + guest\n}\n"
	for name, run := range map[string]runJob{"GitHub": runAction, "GitLab": runGitLabJob} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "schema.zed"), []byte(schema), 0o644); err != nil {
			t.Fatal(err)
		}
		r := run(t, dir, map[string]string{"files": "schema.zed"}, nil)
		if r.code != 3 || !r.marked("schema.zed", 3, "property only_owners is refuted") {
			t.Errorf("%s: %+v", name, r)
		}
	}
}

func TestGitHubActionRefuses(t *testing.T) {
	t.Parallel()
	for want, inputs := range map[string]map[string]string{
		"There is no pemba_9.9.9": {"files": ".", "version": "9.9.9"},
		"No files are named":      {"files": "\n"},
	} {
		r := runAction(t, project(t), inputs, nil)
		if r.code == 0 || !strings.Contains(r.log, "::error::"+want) {
			t.Errorf("%v: %+v", inputs, r)
		}
	}
}

// TestGitHubActionWithEarlierRelease has a pemba without `-o github`, which needs the problem matchers.
func TestGitHubActionWithEarlierRelease(t *testing.T) {
	t.Parallel()
	const earlier = `#!/bin/sh
case "$*" in
*--help*) exit 0 ;;
*github*) exit 2 ;;
esac
echo 'FAIL not good.yaml:8:7: document:plan#viewer@user:bo: expected deny, got allow'
echo 'UNTESTED untested.yaml:5:23: document#view: no expectation needs viewer'
exit 3
`
	mirror := t.TempDir()
	const pack = `mkdir -p "v0.1.0/$NAME" && cd v0.1.0 && printf %s "$PROGRAM" >"$NAME/pemba" && chmod +x "$NAME/pemba" &&
		tar -czf "$NAME.tar.gz" "$NAME" && sha256sum "$NAME.tar.gz" >SHA256SUMS`
	r := step(t, mirror, pack, map[string]string{"NAME": "pemba_0.1.0_linux_" + runtime.GOARCH, "PROGRAM": earlier})
	if r.code != 0 {
		t.Fatal(r.log)
	}
	r = runAction(t, project(t), map[string]string{"files": ".", "version": "0.1.0", "releases": "file://" + mirror}, nil)
	if r.code != 3 || !strings.Contains(r.log, "::add-matcher::") {
		t.Fatalf("%+v", r)
	}
	text, err := os.ReadFile("../actions/validate/matcher.json")
	if err != nil {
		t.Fatal(err)
	}
	var matchers struct {
		ProblemMatcher []struct {
			Owner   string
			Pattern []struct{ Regexp string }
		}
	}
	if err := json.Unmarshal(text, &matchers); err != nil {
		t.Fatal(err)
	}
	for i, place := range []string{"not good.yaml:8", "untested.yaml:5"} {
		m := matchers.ProblemMatcher[i]
		shown := regexp.MustCompile("(?m)" + m.Pattern[0].Regexp).FindStringSubmatch(r.log)
		if len(shown) != 5 || shown[1]+":"+shown[2] != place || !strings.Contains(r.log, "::remove-matcher owner="+m.Owner+"::") {
			t.Errorf("%s shows %q of\n%s", m.Owner, shown, r.log)
		}
	}
}

// TestGitLabJobInheritsNoScripts needs empty lists: GitLab fills in a project's defaults for absent ones.
func TestGitLabJobInheritsNoScripts(t *testing.T) {
	t.Parallel()
	_, job := readGitLabJob(t)
	for _, script := range [][]string{job.BeforeScript, job.AfterScript} {
		if script == nil || len(script) > 0 {
			t.Errorf("a script is %#v", script)
		}
	}
}

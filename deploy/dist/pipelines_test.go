package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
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
	const untested = "schema: |\n  definition user {}\n  definition document {\n    relation viewer: user\n    permission view = viewer\n  }\n"
	if err := os.WriteFile(filepath.Join(dir, "untested.yaml"), []byte(untested), 0o644); err != nil {
		t.Fatal(err)
	}
	return dir
}

// step runs a step of a pipeline in a folder and returns what it prints.
func step(t *testing.T, dir, script string, env ...string) (string, error) {
	t.Helper()
	c := exec.CommandContext(t.Context(), "sh", "-c", script)
	c.Dir, c.Env = dir, append(os.Environ(), env...)
	out, err := c.CombinedOutput()
	return string(out), err
}

// TestGitHubAction runs the step of the action as a runner does.
func TestGitHubAction(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../actions/validate/action.yml")
	if err != nil {
		t.Fatal(err)
	}
	var action struct {
		Inputs map[string]any
		Runs   struct {
			Using string
			Steps []struct {
				Shell, Run string
				Env        map[string]string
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
	dir, at := project(t), releases(t)
	run := func(inputs map[string]string) (string, error) {
		env := []string{"GITHUB_ACTION_PATH=" + folder}
		for name, value := range action.Runs.Steps[0].Env {
			input := regexp.MustCompile(`^\$\{\{ inputs\.([\w-]+) \}\}$`).FindStringSubmatch(value)
			if input == nil || action.Inputs[input[1]] == nil {
				t.Fatalf("%s is %s", name, value)
			}
			env = append(env, name+"="+inputs[input[1]])
		}
		return step(t, dir, action.Runs.Steps[0].Run, env...)
	}
	if out, err := run(map[string]string{"files": "good.yaml\n", "version": version, "releases": at}); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	out, err := run(map[string]string{"files": "good.yaml\nnot good.yaml", "version": "v" + version, "releases": at})
	if err == nil {
		t.Errorf("what does not hold passes:\n%s", out)
	}
	text, err = os.ReadFile(filepath.Join(folder, "matcher.json"))
	if err != nil {
		t.Fatal(err)
	}
	var matcher struct {
		ProblemMatcher []struct {
			Pattern []struct{ Regexp string }
		}
	}
	if err := json.Unmarshal(text, &matcher); err != nil {
		t.Fatal(err)
	}
	shown := regexp.MustCompile("(?m)" + matcher.ProblemMatcher[0].Pattern[0].Regexp).FindStringSubmatch(out)
	if len(shown) != 5 || shown[1] != "not good.yaml" || shown[2] != "8" || !strings.Contains(shown[4], "expected deny, got allow") {
		t.Errorf("%q is shown of\n%s", shown, out)
	}
	for minimum, passes := range map[string]bool{"0": true, "50": false} {
		out, err := run(map[string]string{"files": "untested.yaml", "version": version, "releases": at, "min-coverage": minimum})
		shown := regexp.MustCompile("(?m)" + matcher.ProblemMatcher[1].Pattern[0].Regexp).FindStringSubmatch(out)
		if (err == nil) != passes || len(shown) != 5 || shown[2] != "5" {
			t.Errorf("minimum %s: %v, and %q is shown of\n%s", minimum, err, shown, out)
		}
	}
	for want, inputs := range map[string]map[string]string{
		"There is no pemba_9.9.9": {"files": ".", "version": "9.9.9", "releases": at},
		"No files are named":      {"files": "\n", "version": version, "releases": at},
	} {
		if out, err := run(inputs); err == nil || !strings.Contains(out, "::error::"+want) {
			t.Errorf("%v: %v\n%s", inputs, err, out)
		}
	}
}

// TestGitLabTemplate runs the script of the job as a runner does.
func TestGitLabTemplate(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../gitlab/validate.yml")
	if err != nil {
		t.Fatal(err)
	}
	header, body, ok := strings.Cut(string(text), "\n---\n")
	if !ok {
		t.Fatal("the inputs stand apart from the job")
	}
	var spec struct {
		Spec struct{ Inputs map[string]any }
	}
	if err := yaml.Unmarshal([]byte(header), &spec); err != nil {
		t.Fatal(err)
	}
	dir, at := project(t), releases(t)
	for files, holds := range map[string]bool{"good.yaml": true, "good.yaml 'not good.yaml'": false, "untested.yaml": false} {
		named := version
		if holds {
			named = "v" + version // as the tag is called
		}
		given := map[string]string{"files": files, "version": named, "stage": "test", "releases": at}
		measures := files == "untested.yaml"
		if measures {
			given["min-coverage"] = "50"
		}
		filled := regexp.MustCompile(`\$\[\[ inputs\.([\w-]+) \]\]`).ReplaceAllStringFunc(body, func(use string) string {
			name := strings.Fields(use)[1][len("inputs."):]
			if _, ok := spec.Spec.Inputs[name]; !ok {
				t.Fatalf("there is no input %s", name)
			}
			return given[name]
		})
		var jobs map[string]struct {
			Script    []string
			Artifacts struct{ Reports map[string]string }
		}
		if err := yaml.Unmarshal([]byte(filled), &jobs); err != nil {
			t.Fatal(err)
		}
		job := jobs["pemba-validate"]
		out, err := step(t, dir, "set -e\n"+strings.Join(job.Script, "\n"))
		if (err == nil) != holds {
			t.Errorf("%s: %v\n%s", files, err, out)
		}
		report, err := os.ReadFile(filepath.Join(dir, job.Artifacts.Reports["junit"]))
		if err != nil || strings.Contains(string(report), "<failure") == (holds || measures) {
			t.Errorf("%s: %v\n%s", files, err, report)
		}
		report, err = os.ReadFile(filepath.Join(dir, job.Artifacts.Reports["codequality"]))
		if err != nil || !json.Valid(report) || strings.Contains(string(report), `"begin": 5`) != measures {
			t.Errorf("%s: %v\n%s", files, err, report)
		}
	}
}

//go:build unix

package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// runningDemo is a process of `pemba demo`, whose path needs quoting.
type runningDemo struct {
	*exec.Cmd
	printed, notes lockedBuffer
}

func startDemo(t *testing.T, flags ...string) *runningDemo {
	t.Helper()
	original, err := exec.LookPath("pemba")
	program := filepath.Join(t.TempDir(), "ana's programs", "pemba")
	if err := errors.Join(err, os.Mkdir(filepath.Dir(program), 0o700), os.Link(original, program)); err != nil {
		t.Fatal(err)
	}
	args := append([]string{"demo", "--users=20"}, flags...)
	for _, name := range []string{"grpc", "http", "metrics", "modeler"} {
		args = append(args, "--"+name+"-addr=127.0.0.1:0")
	}
	demo := &runningDemo{Cmd: exec.Command(program, args...)}
	demo.Stdout = &demo.printed
	demo.Stderr = &demo.notes
	demo.Env = append(demo.Environ(), withSpiceDBKeys+"unused", withMethod+"oidc") // the demo ignores them
	testenv.Bind(demo.Cmd)
	if err := demo.Start(); err != nil {
		t.Fatal(err)
	}
	return demo
}

func (d *runningDemo) interrupt() error {
	return errors.Join(d.Process.Signal(os.Interrupt), d.Wait())
}

// paste runs the demo's commands in a shell as soon as it has printed them, and then some more.
func (d *runningDemo) paste(t *testing.T, more ...string) []byte {
	t.Helper()
	testenv.Eventually(t, "the demo serves", func() bool { return strings.Contains(d.printed.String(), "ask again") })
	printed := regexp.MustCompile(`(?m)^  demo.*`).FindAllString(d.printed.String(), -1)
	for i, line := range printed {
		if strings.HasPrefix(line, "  demo check") {
			printed[i] += " || test $? = 3" // a denial
		}
	}
	script := strings.Join(append(printed, more...), "\n")
	shell := exec.CommandContext(t.Context(), "sh", "-ec", script)
	shell.Env = []string{"HOME=" + t.TempDir(), "LC_ALL=C.UTF-8", "PEMBA_DATA_DIR=first"} // left by another page
	out, err := shell.CombinedOutput()
	if err != nil {
		t.Errorf("%s: %v\n%s", script, err, out)
	}
	return out
}

// TestDemoCheck pastes the demo's first commands into a shell, and interrupts the demo,
// both while it creates the company.
func TestDemoCheck(t *testing.T) {
	demo := startDemo(t, "--history=false", "--diagrams=100000000") // so that the company is never complete
	defer func() {
		err := demo.interrupt()
		_, last, _ := strings.Cut(demo.notes.String(), "…\n")
		if err != nil || last != "the demo was interrupted\n" {
			t.Errorf("after Ctrl-C: %v\n%s", err, demo.notes.String())
		}
	}()
	out := demo.paste(t)
	if !regexp.MustCompile(`(?s)^allow\n.*✓ team:actuaries#member@user:ana\n.*\ndeny\n.*\n  create risk_model:flood#owner@user:ana\n$`).Match(out) {
		t.Errorf("the commands printed:\n%s", out)
	}
}

func TestDemoDatesRevocationNow(t *testing.T) {
	demo := startDemo(t, "--models=2", "--diagrams=2")
	defer func() {
		if err := demo.interrupt(); err != nil {
			t.Errorf("after Ctrl-C: %v\n%s", err, demo.notes.String())
		}
	}()
	before := time.Now().UTC().Add(-time.Minute).Format(time.RFC3339)
	out := demo.paste(t, "demo check risk_model:flood edit user:ana --at "+before)
	if !strings.HasSuffix(string(out), "\nallow\n") {
		t.Errorf("a minute ago, the revocation was already in effect:\n%s", out)
	}
}

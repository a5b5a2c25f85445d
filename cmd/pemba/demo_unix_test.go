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

	"github.com/pemba-authz/pemba/internal/testenv"
)

// TestDemoCheck pastes the demo's first commands into a shell, and interrupts the demo,
// both while it creates the company. The path of the program needs quoting.
func TestDemoCheck(t *testing.T) {
	original, err := exec.LookPath("pemba")
	program := filepath.Join(t.TempDir(), "ana's programs", "pemba")
	if err := errors.Join(err, os.Mkdir(filepath.Dir(program), 0o700), os.Link(original, program)); err != nil {
		t.Fatal(err)
	}
	args := []string{"demo", "--users=20", "--diagrams=100000000"} // so that the company is never complete
	for _, name := range []string{"grpc", "http", "metrics", "modeler"} {
		args = append(args, "--"+name+"-addr=127.0.0.1:0")
	}
	var printed, notes lockedBuffer
	demo := exec.Command(program, args...)
	demo.Stdout, demo.Stderr = &printed, &notes
	testenv.Bind(demo)
	if err := demo.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		err := errors.Join(demo.Process.Signal(os.Interrupt), demo.Wait())
		_, last, _ := strings.Cut(notes.String(), "…\n")
		if err != nil || last != "the demo was interrupted\n" {
			t.Errorf("after Ctrl-C: %v\n%s", err, notes.String())
		}
	}()
	testenv.Eventually(t, "the demo serves", func() bool { return strings.Contains(printed.String(), "ask again") })
	script := strings.Join(regexp.MustCompile(`(?m)^  demo.*`).FindAllString(printed.String(), -1), "\n")
	shell := exec.CommandContext(t.Context(), "sh", "-ec", script)
	shell.Env = []string{"HOME=" + t.TempDir(), "LC_ALL=C.UTF-8", "PEMBA_DATA_DIR=first"} // left by another page
	out, err := shell.CombinedOutput()
	if err != nil || !regexp.MustCompile(`(?s)^allow\n.*✓ team:actuaries#member@user:ana\n.*\ndeny\n.*\n  create risk_model:flood#owner@user:ana\n$`).Match(out) {
		t.Errorf("%s: %v\n%s", script, err, out)
	}
}

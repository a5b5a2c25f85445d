//go:build unix

package main

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/pemba-authz/pemba/internal/cli"
)

// TestFirstLoadInterrupted ends a load whose pipe stays open.
func TestFirstLoadInterrupted(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGKILL} {
		d, command := newFirstLoad(t, false)
		c := exec.CommandContext(t.Context(), "pemba", append(strings.Fields(command+" -"), d.flags...)...)
		pipe, err := c.StdinPipe()
		if err := errors.Join(err, c.Start()); err != nil {
			t.Fatal(err)
		}
		_, err = io.WriteString(pipe, manyViewers(20_000)) // more than a pipe holds, so the load has begun
		if err := errors.Join(err, c.Process.Signal(signal)); err != nil {
			t.Fatal(err)
		}
		if c.Wait() == nil {
			t.Errorf("%v: the load has succeeded", signal)
		}
		if signal == syscall.SIGKILL {
			if _, stderr := d.call("schema write FILE", firstLoadSchema, cli.ExitFailure); !strings.Contains(stderr, "incomplete") {
				t.Errorf("the remains are opened: %s", stderr)
			}
		} else if _, err := os.Stat(d.flags[1]); !os.IsNotExist(err) {
			t.Errorf("the directory is left: %v", err)
		}
		d.call(command+" -", "doc:a#viewer@user:ana\n", 0)
		d.follow([]tupleStep{{command: "export", stdout: exactLines("doc:a#viewer@user:ana")}})
	}
}

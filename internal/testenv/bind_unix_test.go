//go:build unix

package testenv

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
)

// boundEnv makes TestBind the test that dies, and says how it starts its server.
const boundEnv = "PEMBA_TEST_BOUND"

// TestBind ends a test binary without its cleanups. That binary's server and the server's child
// hold a pipe, so the pipe ends only when both are gone.
func TestBind(t *testing.T) {
	if how := os.Getenv(boundEnv); how != "" {
		serveUntilDeath(t, how)
		return
	}
	for _, how := range []string{"killed", "timed out", "own group", "other user", "stopped"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			reader, writer, err := os.Pipe()
			succeed(t, err)
			defer func() { succeed(t, reader.Close()) }()
			succeed(t, reader.SetReadDeadline(time.Now().Add(waitTimeout)))
			test := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestBind$")
			if how == "timed out" {
				test.Args = append(test.Args, "-test.timeout=2s")
			}
			var log strings.Builder
			test.Env = append(os.Environ(), boundEnv+"="+how)
			test.Stdout = writer
			test.Stderr = &log
			Bind(test)
			succeed(t, test.Start())
			succeed(t, writer.Close())
			output := bufio.NewReader(reader)
			if line, err := output.ReadString('\n'); line != "serving\n" {
				t.Fatalf("the server printed %q: %v", line, err)
			}
			if how != "timed out" {
				succeed(t, test.Process.Kill())
			}
			if err := test.Wait(); err == nil || how == "timed out" && !strings.Contains(log.String(), "test timed out") {
				t.Fatalf("the test ended with %v:\n%s", err, &log)
			}
			if _, err := io.ReadAll(output); err != nil {
				t.Errorf("the server outlives its test: %v", err)
			}
		})
	}
}

func serveUntilDeath(t *testing.T, how string) {
	server := exec.Command("sh", "-c", "trap '' HUP; sleep 120 & echo >&3; wait")
	server.Dir = "/"
	server.Stdout = os.Stdout
	server.SysProcAttr = &syscall.SysProcAttr{Setpgid: how == "own group"}
	if how == "other user" && os.Getuid() == 0 {
		const nobody = 65534
		server.SysProcAttr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
	}
	forked, writer, err := os.Pipe()
	succeed(t, err)
	server.ExtraFiles = []*os.File{writer}
	Bind(server)
	runtime.GC() // it must not close the pipe of the group's leader
	succeed(t, server.Start())
	succeed(t, writer.Close())
	_, err = forked.Read(make([]byte, 1))
	succeed(t, err)
	if how == "stopped" {
		succeed(t, server.Process.Signal(syscall.SIGSTOP))
	}
	_, err = os.Stdout.WriteString("serving\n")
	succeed(t, err)
	t.Errorf("the server ended before its test: %v", server.Wait())
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

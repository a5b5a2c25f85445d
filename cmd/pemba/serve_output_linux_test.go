package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/logqueue"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// stalledServer is `pemba serve` with pipes that nobody reads unless the test does.
type stalledServer struct {
	t      *testing.T
	cmd    *exec.Cmd
	client *http.Client
}

func (s *stalledServer) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// openReader opens a named pipe, which unlike an anonymous one can get a new reader.
func (s *stalledServer) openReader(name string) *os.File {
	reader, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	s.must(err)
	s.t.Cleanup(func() { _ = reader.Close() })
	s.must(reader.SetReadDeadline(time.Now().Add(2 * time.Minute)))
	return reader
}

// fullPipe returns a pipe that is filled with newlines.
func (s *stalledServer) fullPipe() (reader, writer *os.File) {
	name := filepath.Join(s.t.TempDir(), "pipe")
	s.must(syscall.Mkfifo(name, 0o600))
	reader = s.openReader(name)
	writer, err := os.OpenFile(name, os.O_WRONLY, 0)
	s.must(err)
	const getPipeSize = 1032 // F_GETPIPE_SZ
	size, _, errno := syscall.Syscall(syscall.SYS_FCNTL, writer.Fd(), getPipeSize, 0)
	if errno != 0 {
		s.t.Fatal(errno)
	}
	_, err = writer.WriteString(strings.Repeat("\n", int(size)))
	s.must(err)
	return reader, writer
}

func startStalled(t *testing.T, flags ...string) (s *stalledServer, stdout, stderr *os.File) {
	const free = "127.0.0.1:0"
	s = &stalledServer{t: t, client: &http.Client{Timeout: time.Minute}}
	args := []string{"serve", "-o", "jsonl", "--data-dir", t.TempDir(), "--grpc-addr", free, "--http-addr", free, "--metrics-addr", free, "--raft-addr", free}
	s.cmd = exec.CommandContext(t.Context(), "pemba", append(args, flags...)...)
	s.cmd.Env = []string{"PEMBA_CACHE_SIZE=16MiB"}
	stdout, outWriter := s.fullPipe()
	stderr, errWriter := s.fullPipe()
	s.cmd.Stdout = outWriter
	s.cmd.Stderr = errWriter
	testenv.Bind(s.cmd)
	s.must(s.cmd.Start())
	t.Cleanup(func() { _ = s.cmd.Wait() }) // the context has killed it
	s.must(outWriter.Close())
	s.must(errWriter.Close())
	return s, stdout, stderr
}

// fetch returns the body of a response, whatever its status.
func (s *stalledServer) fetch(response *http.Response, err error) string {
	s.t.Helper()
	s.must(err)
	text, err := io.ReadAll(response.Body)
	s.must(err)
	s.must(response.Body.Close())
	return string(text)
}

func (s *stalledServer) writeSchema(url, schema string) string {
	s.t.Helper()
	return s.fetch(s.client.Post(url+"/v1/schema/write", "application/json", strings.NewReader(fmt.Sprintf(`{"schema":%q}`, schema))))
}

func TestServerRunsAndEndsWithStalledReaders(t *testing.T) {
	t.Parallel()
	addresses := testenv.FreeAddresses(t, 2)
	s, _, _ := startStalled(t, "--http-addr", addresses[0], "--metrics-addr", addresses[1], "--log-level", "debug", "--shutdown-grace-period", "1h")
	testenv.Eventually(t, "the server is ready", func() bool {
		response, err := s.client.Get("http://" + addresses[1] + "/readyz")
		return err == nil && strings.Contains(s.fetch(response, nil), `"SERVING"`)
	})
	// A scraper that keeps a request open.
	scraper, err := net.Dial("tcp", addresses[1])
	s.must(err)
	defer func() { _ = scraper.Close() }()
	_, err = io.WriteString(scraper, "GET /debug/pprof/heap?seconds=3600 HTTP/1.1\r\nHost: localhost\r\n\r\n")
	s.must(err)
	if answer := s.writeSchema("http://"+addresses[0], "definition user {}"); !strings.Contains(answer, "writtenAt") {
		t.Errorf("the write was answered with %s", answer)
	}
	s.must(s.cmd.Process.Signal(syscall.SIGTERM))
	hung := time.AfterFunc(time.Minute, func() { _ = s.cmd.Process.Kill() })
	defer hung.Stop()
	s.must(s.cmd.Wait())
}

func TestDroppedLogLinesAreCounted(t *testing.T) {
	t.Parallel()
	s, stdout, stderr := startStalled(t)
	var at printedAddresses
	s.must(json.NewDecoder(stdout).Decode(&at))
	counter := regexp.MustCompile(`(?m)^pemba_log_lines_dropped_total (\d+)$`)
	dropped := func() string { return counter.FindStringSubmatch(s.fetch(s.client.Get(at.Metrics)))[1] }
	s.must(stderr.Close())
	testenv.Eventually(t, "the queued lines are dropped", func() bool { return dropped() != "0" })
	lines := bufio.NewScanner(s.openReader(stderr.Name()))
	s.writeSchema(at.HTTP, "definition user {}")
	for !strings.Contains(lines.Text(), logqueue.DroppedMessage) {
		if !lines.Scan() {
			t.Fatalf("the log lacks the notice: %v", lines.Err())
		}
	}
	if want := `"dropped":` + dropped() + "}"; !strings.HasSuffix(lines.Text(), want) {
		t.Errorf("the notice is %s, want %s", lines.Text(), want)
	}
}

func TestFatalErrorIsFlushed(t *testing.T) {
	t.Parallel()
	out, err := exec.Command("pemba", "serve", "--in-memory", "--trace-ratio", "2").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "--trace-ratio 2: must be between 0 and 1") {
		t.Errorf("%v: %s", err, out)
	}
}

package decisionlog_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/request/decisionlog"
	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

var key = []byte("sixteen bytes it is")

func object(text string) engine.Object {
	typ, id, _ := strings.Cut(text, ":")
	return engine.Object{Type: typ, ID: id}
}

// record is whether bo may view a document, by way of a group.
func record(id string) decisionlog.Record {
	return decisionlog.Record{
		Time: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Took: 42 * time.Microsecond, Call: "check", Request: "R1", Caller: "portal",
		Resource: object("document:" + id), Permission: "view", Subject: engine.Subject{Object: object("user:bo")}, Revision: 7, State: engine.Yes,
		Path: func() []engine.Relationship {
			return []engine.Relationship{
				{Resource: object("document:" + id), Relation: "viewer", Subject: engine.Subject{Object: object("group:staff"), Relation: "member"}},
				{Resource: object("group:staff"), Relation: "member", Subject: engine.Subject{Object: object("user:bo")}},
			}
		},
	}
}

// written adds records to a log and returns its lines.
func written(t *testing.T, c decisionlog.Config, records ...decisionlog.Record) []string {
	t.Helper()
	var out bytes.Buffer
	c.To = decisionlog.ToWriter(&out)
	faketime.Test(t, func(t *testing.T) {
		l, err := decisionlog.Open(c)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range records {
			if l.Wants(r.State == engine.Yes && r.Fault == "") {
				l.Add(r)
			}
		}
		if c.Paths {
			synctest.Wait() // records that still wait when the log is closed have no paths
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	})
	return strings.Split(strings.TrimSpace(out.String()), "\n")
}

func TestLines(t *testing.T) {
	denied, depends, none := record("secret"), record("plan"), record("deep")
	denied.State = engine.No
	depends.State, depends.Missing = engine.Conditional, []string{"hour"}
	none.State, none.Fault = engine.No, "ERROR_REASON_MAXIMUM_DEPTH_EXCEEDED"
	lookup := record("")
	lookup.Call, lookup.Results = "lookup_resources", 3
	got := written(t, decisionlog.Config{Sample: 1, Node: "n1"}, record("plan"), denied, depends, none, lookup)
	const begin = `{"time":"2026-01-02T03:04:05Z","node":"n1","request_id":"R1","caller":"portal","call":`
	want := []string{
		begin + `"check","resource":"document:plan","permission":"view","subject":"user:bo","revision":7,"answer":"allow","ms":0.042}`,
		begin + `"check","resource":"document:secret","permission":"view","subject":"user:bo","revision":7,"answer":"deny","ms":0.042}`,
		begin + `"check","resource":"document:plan","permission":"view","subject":"user:bo","revision":7,"answer":"conditional","missing_context":["hour"],"ms":0.042}`,
		begin + `"check","resource":"document:deep","permission":"view","subject":"user:bo","revision":7,"error":"ERROR_REASON_MAXIMUM_DEPTH_EXCEEDED","ms":0.042}`,
		begin + `"lookup_resources","resource":"document","permission":"view","subject":"user:bo","revision":7,"results":3,"ms":0.042}`,
	}
	for i := range want {
		if i >= len(got) || got[i] != want[i] {
			t.Fatalf("line %d of\n%s\nis not\n%s", i, strings.Join(got, "\n"), want[i])
		}
	}
	if got := written(t, decisionlog.Config{Sample: 1, Denied: true}, record("plan"), denied, none); len(got) != 2 || !strings.Contains(got[0], "secret") {
		t.Errorf("of what is denied there is\n%s", got)
	}
	path := written(t, decisionlog.Config{Sample: 1, Paths: true}, record("plan"))[0]
	if !strings.Contains(path, `"path":["document:plan#viewer@group:staff#member","group:staff#member@user:bo"]`) {
		t.Error(path)
	}
}

// TestHidden looks for people in a log that hides them.
func TestHidden(t *testing.T) {
	c := decisionlog.Config{Sample: 1, Paths: true, Hide: []string{"user"}, Key: key}
	everybody := record("open")
	everybody.Subject.ID = engine.Wildcard
	lines := written(t, c, record("plan"), record("other"), everybody)
	subjects := map[string]int{}
	for _, text := range lines {
		var l struct{ Subject, Resource, Caller string }
		if err := json.Unmarshal([]byte(text), &l); err != nil {
			t.Fatal(err)
		}
		subjects[l.Subject]++
		if strings.Contains(text, "user:bo") || l.Caller == "portal" || !strings.HasPrefix(l.Resource, "document:") {
			t.Error(text)
		}
	}
	if len(subjects) != 2 || subjects["user:*"] != 1 {
		t.Errorf("one person and everybody are %v", subjects)
	}
	c.Key = []byte("another key of bytes")
	if other := written(t, c, record("plan"))[0]; other == lines[0] {
		t.Error("two keys make the same hash")
	}
}

func TestSample(t *testing.T) {
	records := make([]decisionlog.Record, 10_000)
	for i := range records {
		records[i] = record("plan")
	}
	if n := len(written(t, decisionlog.Config{Sample: .25, Queue: len(records)}, records...)); n < 2000 || n > 3000 {
		t.Errorf("of 10,000 decisions a quarter is %d", n)
	}
}

// slow is a disk that hangs until it is let go, and then is full for a while.
type slow struct {
	mu    sync.Mutex
	began chan struct{}
	let   chan struct{}
	full  int // writes that fail, after a part of them
	text  bytes.Buffer
}

func (s *slow) Write(p []byte) (int, error) {
	s.began <- struct{}{}
	<-s.let
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.full > 0 {
		s.full--
		n, _ := s.text.Write(p[:len(p)/2])
		return n, errors.New("no space left on device")
	}
	return s.text.Write(p)
}

// TestLost adds more than there is room for while nothing can be written: nobody waits,
// and what is lost is counted. What follows a torn line can be read.
func TestLost(t *testing.T) {
	disk := &slow{began: make(chan struct{}, 100), let: make(chan struct{}), full: 1}
	var reasons []error
	l, err := decisionlog.Open(decisionlog.Config{To: decisionlog.ToWriter(disk), Sample: 1, Queue: 3, Failing: func(err error) { reasons = append(reasons, err) }})
	if err != nil {
		t.Fatal(err)
	}
	l.Add(record("first"))
	<-disk.began
	for range 5 {
		l.Add(record("later"))
	}
	if _, full, _ := l.Counts(); full != 2 {
		t.Errorf("%d found no room; want 2", full)
	}
	close(disk.let)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if written, full, failed := l.Counts(); written != 3 || full != 2 || failed != 1 {
		t.Errorf("written %d, no room %d, failed %d; want 3, 2, 1", written, full, failed)
	}
	if len(reasons) != 1 {
		t.Errorf("reasons %v; want that of the full disk", reasons)
	}
	torn, rest, _ := strings.Cut(disk.text.String(), "\n")
	if json.Valid([]byte(torn)) || strings.Count(rest, `"document:later"`) != 3 {
		t.Errorf("the log holds\n%s", &disk.text)
	}
	for line := range strings.Lines(rest) {
		if !json.Valid([]byte(line)) {
			t.Errorf("not JSON: %s", line)
		}
	}
}

// TestCloseWithoutDisk closes a log that cannot be written. It gives up soon: a collector
// that is down takes ten seconds to say so, for each batch.
func TestCloseWithoutDisk(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		const waiting = 16_000
		disk := &slow{began: make(chan struct{}, waiting), let: make(chan struct{}), full: waiting}
		l, err := decisionlog.Open(decisionlog.Config{To: decisionlog.ToWriter(disk), Sample: 1})
		if err != nil {
			t.Fatal(err)
		}
		l.Add(record("first"))
		synctest.Wait()
		for range waiting {
			l.Add(record("later"))
		}
		closed := make(chan error)
		go func() { closed <- l.Close() }()
		synctest.Wait()
		close(disk.let)
		if err := <-closed; err == nil || !strings.Contains(err.Error(), "were lost") {
			t.Errorf("closed with %v", err)
		}
		if written, full, failed := l.Counts(); written+full != 0 || failed != waiting+1 || len(disk.began) > 24 {
			t.Errorf("written %d, no room %d, failed %d, in %d writes", written, full, failed, len(disk.began))
		}
	})
}

// TestReopen moves the file away, as logrotate does.
func TestReopen(t *testing.T) { faketime.Test(t, reopen) }

func reopen(t *testing.T) {
	name := filepath.Join(t.TempDir(), "decisions.log")
	to, err := decisionlog.ToFile(name)
	if err != nil {
		t.Fatal(err)
	}
	l, err := decisionlog.Open(decisionlog.Config{To: to, Sample: 1})
	if err != nil {
		t.Fatal(err)
	}
	l.Add(record("old"))
	synctest.Wait()
	if n, _, _ := l.Counts(); n != 1 {
		t.Fatal("nothing is written")
	}
	if err := os.Rename(name, name+".1"); err != nil {
		t.Fatal(err)
	}
	l.Reopen()
	synctest.Wait()
	if _, err := os.Stat(name); err != nil {
		t.Fatalf("there is no new file: %v", err)
	}
	l.Add(record("new"))
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]string{name: "document:new", name + ".1": "document:old"} {
		text, err := os.ReadFile(file)
		if err != nil || strings.Count(string(text), "\n") != 1 || !strings.Contains(string(text), want) {
			t.Errorf("%s: %v, %s", file, err, text)
		}
		if info, err := os.Stat(file); err != nil || info.Mode().Perm()&0o007 != 0 {
			t.Errorf("%s: everybody can read it: %v", file, err)
		}
	}
	if _, err := decisionlog.ToFile(filepath.Join(name, "under a file")); err == nil {
		t.Error("a file under a file is opened")
	}
}

// TestCollector sends decisions to a collector of OpenTelemetry, and to none.
func TestCollector(t *testing.T) {
	received := make(chan string, 16)
	collector := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		m := &emptypb.Empty{} // which keeps the fields that it does not know
		if err := stream.RecvMsg(m); err != nil {
			return err
		}
		text, err := proto.Marshal(m)
		received <- string(text)
		if err != nil {
			return err
		}
		return stream.SendMsg(&emptypb.Empty{})
	}))
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = collector.Serve(listener) }()
	defer collector.Stop()
	to, err := decisionlog.ToOTLP(t.Context(), decisionlog.OTLPConfig{Endpoint: listener.Addr().String(), Insecure: true})
	if err != nil {
		t.Fatal(err)
	}
	l, err := decisionlog.Open(decisionlog.Config{To: to, Sample: 1, Node: "n1"})
	if err != nil {
		t.Fatal(err)
	}
	l.Add(record("plan"))
	got := <-received
	for _, want := range []string{"pemba.decision", "allow: document:plan view user:bo", "pemba.revision", "pemba.caller", "portal", "n1"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in %q", want, got)
		}
	}
	if err := l.Close(); err != nil {
		t.Error(err)
	}
}

func TestWrong(t *testing.T) {
	to := decisionlog.ToWriter(&bytes.Buffer{})
	for _, c := range []struct {
		config decisionlog.Config
		want   string
	}{
		{decisionlog.Config{Sample: 1}, "has no destination"},
		{decisionlog.Config{To: to}, "the sampling ratio is 0"},
		{decisionlog.Config{To: to, Sample: 1.5}, "the sampling ratio is 1.5"},
		{decisionlog.Config{To: to, Sample: 1, Hide: []string{"User!"}, Key: key}, `hiding the ids of "User!"`},
		{decisionlog.Config{To: to, Sample: 1, Hide: []string{"user"}, Key: key[:8]}, "the hash key has 8 bytes"},
	} {
		if _, err := decisionlog.Open(c.config); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v; want %s", err, c.want)
		}
	}
	var none *decisionlog.Log
	if none.Wants(false) || !none.Begin().IsZero() {
		t.Error("no log wants something")
	}
}

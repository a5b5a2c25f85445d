package decisionlog_test

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/pemba-authz/pemba/internal/request/decisionlog"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestStalledSink(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		reader, pipe := io.Pipe()
		dropped := make(chan uint64, 2)
		l, err := decisionlog.Open(decisionlog.Config{To: decisionlog.ToWriter(pipe), Sample: 1, Queue: 3, Dropped: func(n uint64) { dropped <- n }})
		must(t, err)
		for range 6 {
			l.Add(record("plan"))
			synctest.Wait()
		}
		if n := <-dropped; n != 2 {
			t.Errorf("%d are reported as dropped, want 2", n)
		}
		if l.Close() == nil {
			t.Error("Close reports no loss")
		}
		must(t, reader.Close())
		synctest.Wait()
		if written, full, failed := l.Counts(); written != 0 || full != 2 || failed != 4 {
			t.Errorf("written %d, no room %d, failed %d; want 0, 2, 4", written, full, failed)
		}
	})
}

func TestReopenFails(t *testing.T) {
	name := filepath.Join(t.TempDir(), "log")
	to, err := decisionlog.ToFile(name)
	must(t, err)
	reported := make(chan error)
	l, err := decisionlog.Open(decisionlog.Config{To: to, Sample: 1, ReopenFailed: func(err error) { reported <- err }})
	must(t, err)
	must(t, os.Rename(name, name+".1"))
	must(t, os.Mkdir(name, 0o700))
	l.Reopen()
	if <-reported == nil {
		t.Error("the report has no error")
	}
	l.Add(record("plan"))
	must(t, l.Close())
	if written, _, failed := l.Counts(); written != 1 || failed != 0 {
		t.Errorf("written %d, failed %d; want 1, 0", written, failed)
	}
}

// TestCollectorRefuses checks that only a permanent refusal loses records.
func TestCollectorRefuses(t *testing.T) {
	answers := []codes.Code{codes.InvalidArgument, codes.Unavailable, codes.Unavailable, codes.OK}
	var calls atomic.Int32
	collector := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		if code := answers[calls.Add(1)-1]; code != codes.OK {
			return status.Error(code, "refused")
		}
		return stream.SendMsg(&emptypb.Empty{})
	}))
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	go func() { _ = collector.Serve(listener) }()
	defer collector.Stop()
	to, err := decisionlog.ToOTLP(t.Context(), decisionlog.OTLPConfig{Endpoint: listener.Addr().String(), Insecure: true})
	must(t, err)
	l, err := decisionlog.Open(decisionlog.Config{To: to, Sample: 1})
	must(t, err)
	for want := range uint64(2) {
		l.Add(record("plan"))
		testenv.Eventually(t, "the record is counted", func() bool {
			written, _, failed := l.Counts()
			return written == want && failed == 1
		})
	}
	must(t, l.Close())
}

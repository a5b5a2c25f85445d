package peer

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

// slowLink buffers the beginning of a request, and then accepts the rest in steps, as a socket does.
type slowLink struct {
	buffered       int
	bytesPerSecond int
	step           time.Duration
	silent         bool // the member does not respond
	backoff        linkBackoff
}

func (l *slowLink) receive(theirs net.Conn, size int) {
	perStep := l.bytesPerSecond * int(l.step/time.Second)
	_, err := io.CopyN(io.Discard, theirs, int64(min(l.buffered, size)))
	for rest := size - l.buffered; rest > 0 && err == nil; rest -= perStep {
		time.Sleep(l.step)
		_, err = io.CopyN(io.Discard, theirs, int64(min(rest, perStep)))
	}
	if err != nil || l.silent {
		return
	}
	time.Sleep(time.Duration(min(l.buffered, size)/l.bytesPerSecond) * time.Second)
	_, _ = theirs.Write([]byte{1}) // the reader reports what is missing
}

// exchange sends a request on a new connection as raft does, and returns how long the response took.
func (l *slowLink) exchange(size int) (time.Duration, error) {
	ours, theirs := net.Pipe()
	c := &conn{Conn: ours, raw: ours, network: &Network{config: Config{times: defaultTimes()}}, listener: &listener{hello: helloLog}, request: &requestDeadline{backoff: &l.backoff}}
	received := make(chan struct{})
	go func() {
		defer close(received)
		l.receive(theirs, size)
	}()
	began := time.Now()
	err := c.SetDeadline(began.Add(raftTimeout))
	if err == nil {
		_, err = c.Write(make([]byte, size))
	}
	if err == nil {
		_, err = c.Read(make([]byte, 1))
	}
	took := time.Since(began)
	err = errors.Join(err, ours.Close())
	<-received
	return took, err
}

// expectPromptTimeout expects a request to fail as quickly as raft's own deadline would end it.
func (l *slowLink) expectPromptTimeout(t *testing.T, what string, size int) {
	t.Helper()
	took, err := l.exchange(size)
	if !errors.Is(err, os.ErrDeadlineExceeded) || took > raftTimeout+time.Second {
		t.Errorf("%s ended after %v: %v", what, took, err)
	}
}

func TestRequestsEndOnlyWithoutProgress(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		const rate = 500_000 // 4 Mbit/s
		for _, buffered := range []int{0, 8 << 20} {
			l := &slowLink{buffered: buffered, bytesPerSecond: rate, step: time.Second}
			if took, err := l.exchange(12 << 20); err != nil {
				t.Errorf("with %d bytes in buffers, it failed after %v: %v", buffered, took, err)
			}
		}
		silent := &slowLink{buffered: 100, bytesPerSecond: rate, step: time.Second, silent: true}
		silent.expectPromptTimeout(t, "a small request without a response", 100)
		trickle := &slowLink{bytesPerSecond: 10, step: time.Second}
		trickle.expectPromptTimeout(t, "a request that hardly moves", 12<<20)
	})
}

func TestRetriesOutlastBuffersThatHideProgress(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		for name, l := range map[string]*slowLink{
			"writes resume in large steps":  {buffered: 3 << 20, bytesPerSecond: 80_000, step: 15 * time.Second},
			"the whole request is buffered": {buffered: 8 << 20, bytesPerSecond: 40_000, step: time.Second},
			"both, on 80 kbit/s":            {buffered: 3 << 20, bytesPerSecond: 10_000, step: 100 * time.Second},
		} {
			failures := 0
			for ; failures < 5; failures++ {
				if _, err := l.exchange(5 << 20); err == nil {
					break
				}
			}
			if failures == 0 || failures == 5 {
				t.Errorf("%s: %d attempts failed, want 1 to 4", name, failures)
			}
			if took, err := l.exchange(5 << 20); err != nil {
				t.Errorf("%s: the next request failed after %v: %v", name, took, err)
			}
		}
	})
}

func TestBackoffSparesSmallRequestsAndExpires(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		dead := &slowLink{buffered: 1 << 20, bytesPerSecond: 1, step: time.Second, silent: true}
		for range 3 {
			dead.expectPromptTimeout(t, "a heartbeat", 100)
		}
		dead.expectPromptTimeout(t, "the first large request", 2<<20)
		for range 8 {
			if _, err := dead.exchange(2 << 20); err == nil {
				t.Fatal("a dead link responded")
			}
		}
		if got := dead.backoff.factor(); got != maxBackoff {
			t.Errorf("the factor is %d, want %d", got, maxBackoff)
		}
		dead.expectPromptTimeout(t, "a heartbeat during the backoff", 100)
		time.Sleep(backoffLifetime)
		dead.expectPromptTimeout(t, "a large request after the backoff", 2<<20)
	})
}

// A retry uses a new connection, so the backoff must outlive the one that timed out.
func TestConnectionsToOneMemberShareTheBackoff(t *testing.T) {
	sender := start(t, Config{}, nil)
	slow := start(t, Config{}, nil)
	other := start(t, Config{}, nil)
	backoffTo := func(member *Network) *linkBackoff {
		c, err := sender.dial(t.Context(), member.Address(), sender.log)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
		return c.(*conn).request.backoff
	}
	backoffTo(slow).raise(1)
	if got := backoffTo(slow).factor(); got != 2 {
		t.Errorf("a new connection to the slow member has the factor %d, want 2", got)
	}
	if got := backoffTo(other).factor(); got != 1 {
		t.Errorf("a connection to another member has the factor %d, want 1", got)
	}
}

func TestUnusedBackoffsAreFreed(t *testing.T) {
	n := &Network{conns: map[*conn]bool{}, backoffs: map[string]*linkBackoff{}}
	n.conns[&conn{request: &requestDeadline{backoff: n.backoffFor("connected")}}] = true
	n.backoffFor("slow").raise(1)
	n.backoffFor("former")
	n.backoffFor("new")
	if len(n.backoffs) != 3 || n.backoffs["former"] != nil {
		t.Errorf("the backoffs are %v, want all but that of the former address", n.backoffs)
	}
}

package peer

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv/faulty"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// connect opens a plain connection and sends a text.
func connect(t *testing.T, address, text string) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if _, err := io.WriteString(c, text); err != nil {
		t.Fatal(err)
	}
	return c
}

// TestStrangers checks that connections without a valid greeting are closed,
// counted and logged, and that members can still connect.
func TestStrangers(t *testing.T) {
	for _, kind := range []struct {
		cause string
		texts []string
		hello time.Duration
	}{
		{"accept_silent", make([]string, maxGreeted), 200 * time.Millisecond},
		// Garbage that is read after the timeout would count as silence.
		{"accept_garbage", []string{"GET / HTTP/1.1\r\n\r\n", "\xb1garbage", "SSH-2.0-x\r\n"}, patience},
	} {
		t.Run(kind.cause, func(t *testing.T) {
			secured(t, func(t *testing.T, config func() Config) {
				log := &logged{}
				c := config()
				c.Logger = log.logger()
				c.times = defaultTimes()
				c.times.hello = kind.hello
				n := start(t, c, named("n"))
				var strangers []net.Conn
				for _, text := range kind.texts {
					strangers = append(strangers, connect(t, n.Address(), text))
				}
				until(t, "a member gets through", func() bool {
					got, err := state(t.Context(), t, n, n.Address())
					return err == nil && got.GetName() == "n"
				})
				for _, s := range strangers {
					if _, err := io.Copy(io.Discard, s); err != nil && !strings.Contains(err.Error(), "reset") {
						t.Error(err)
					}
				}
				until(t, "all are counted", func() bool { return n.Stats().Failures[kind.cause] >= uint64(len(strangers)) })
				until(t, "they are logged", func() bool { return strings.Contains(log.String(), "cause="+kind.cause) })
				if lines := strings.Count(log.String(), "cause="+kind.cause); lines > 10 { // again every 10 s
					t.Errorf("the log has the cause %d times:\n%s", lines, log)
				}
			})
		})
	}
}

// TestPortChecks checks that a connection that only tests the port is not logged.
func TestPortChecks(t *testing.T) {
	log := &logged{}
	n := start(t, Config{Logger: log.logger()}, nil)
	_ = connect(t, n.Address(), "").Close()
	until(t, "it is counted", func() bool { return n.Stats().Failures["accept_silent"] == 1 })
	if log.String() != "" {
		t.Error(log)
	}
}

// TestSilentTarget checks that a dial gives up if there is no answer.
func TestSilentTarget(t *testing.T) {
	times := defaultTimes()
	times.dial = 50 * time.Millisecond
	p := proxy(t, "127.0.0.1:1")
	p.Set(faulty.Rules{To: faulty.Way{Hole: true}})
	secured(t, func(t *testing.T, config func() Config) {
		c := config()
		c.times = times
		n := start(t, c, nil)
		// On a busy machine, a dial can time out before it is connected, which is another failure.
		silent := func() uint64 { return n.Stats().Failures["dial_silent"] }
		until(t, "a dial for the log meets silence", func() bool {
			_, err := dialLog(n, p.Addr())
			if err == nil {
				t.Fatal("the dial succeeded")
			}
			return strings.Contains(err.Error(), "in time") && silent() > 0
		})
		before := silent()
		until(t, "a dial for a call meets silence", func() bool {
			if _, err := state(t.Context(), t, n, p.Addr()); status.Code(err) != codes.Unavailable {
				t.Fatalf("%v, want Unavailable", err)
			}
			return silent() > before
		})
	})
}

// TestWrongTarget checks the error from dialing a server that is not a member.
func TestWrongTarget(t *testing.T) {
	n := start(t, Config{}, nil)
	for _, c := range []struct{ says, counts string }{
		{"220 mail.example ESMTP\r\n", "dial_garbage"},
		{"", "dial_silent"},
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			if conn, err := l.Accept(); err == nil {
				_, _ = io.WriteString(conn, c.says)
				_, _ = io.ReadFull(conn, make([]byte, 1))
				_ = conn.Close()
			}
		}()
		if _, err := dialLog(n, l.Addr().String()); err == nil {
			t.Errorf("%q is an answer", c.says)
		}
		if n.Stats().Failures[c.counts] != 1 {
			t.Errorf("%q: %v", c.says, n.Stats().Failures)
		}
		_ = l.Close()
	}
}

func proxy(t *testing.T, target string) *faulty.Proxy {
	t.Helper()
	p, err := faulty.Listen(target)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	return p
}

// TestBlackHole checks that calls over a connection that silently loses everything
// fail long before their deadline, on both sides, and that the next call works as
// soon as the network does.
func TestBlackHole(t *testing.T) {
	t.Parallel() // it waits most of the time
	secured(t, func(t *testing.T, config func() Config) {
		for name, hole := range map[string]faulty.Rules{
			"to":   {To: faulty.Way{Hole: true}},
			"from": {From: faulty.Way{Hole: true}},
		} {
			a, b := config(), config()
			a.times, b.times = quick(), quick()
			t.Run(name, func(t *testing.T) { testBlackHole(t, a, b, hole) })
		}
	})
}

// quick are short timeouts for tests.
func quick() times {
	t := defaultTimes()
	t.ping, t.silence = time.Second, 4*time.Second
	return t
}

func testBlackHole(t *testing.T, dials, listens Config, hole faulty.Rules) {
	t.Parallel() // it waits most of the time
	s := named("b")
	arrived, ended := make(chan struct{}, 1), make(chan struct{}, 1)
	s.propose = func(ctx context.Context, _ *peerv1.ProposeRequest) (*peerv1.ProposeResponse, error) {
		arrived <- struct{}{}
		<-ctx.Done()
		ended <- struct{}{}
		return nil, ctx.Err()
	}
	a, b := start(t, dials, nil), start(t, listens, s)
	p := proxy(t, b.Address())
	client, err := a.Peer(p.Addr())
	if err != nil {
		t.Fatal(err)
	}
	failed := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		_, err := client.Propose(ctx, &peerv1.ProposeRequest{})
		failed <- err
	}()
	select {
	case <-arrived:
	case err := <-failed:
		t.Fatal(err)
	}
	p.Set(hole)
	if err := <-failed; status.Code(err) != codes.Unavailable {
		t.Errorf("%v, want Unavailable", err)
	}
	<-ended
	p.Set(faulty.Rules{})
	until(t, "calls work again", func() bool {
		_, err := client.State(t.Context(), &peerv1.StateRequest{})
		return err == nil
	})
}

// TestQuietCall checks that a call may take longer than the timeout for silence.
func TestQuietCall(t *testing.T) {
	t.Parallel() // it waits most of the time
	s := &service{state: func(ctx context.Context) (*peerv1.StateResponse, error) {
		select {
		case <-time.After(quick().silence + 2*time.Second):
			return &peerv1.StateResponse{Name: "slow"}, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}}
	a, b := start(t, Config{times: quick()}, nil), start(t, Config{times: quick()}, s)
	answers(t, a, b.Address(), "slow")
}

// TestHalfRequest checks that an incomplete raft request ends the connection, and
// that a connection between two requests stays open.
func TestHalfRequest(t *testing.T) {
	times := defaultTimes()
	times.stall = 100 * time.Millisecond
	n := start(t, Config{times: times}, nil)
	idle, begun := connect(t, n.Address(), string(greeting(helloLog))), connect(t, n.Address(), string(greeting(helloLog)))
	hello := greeting(0)
	for _, c := range []net.Conn{idle, begun} {
		if _, err := io.ReadFull(c, hello); err != nil || !bytes.Equal(hello, greeting(helloLog)) {
			t.Fatalf("%q, %v", hello, err)
		}
	}
	until(t, "both are open", func() bool { return n.Stats().Log.Open == 2 })
	if _, err := begun.Write([]byte{0}); err != nil { // the first byte of an AppendEntries
		t.Fatal(err)
	}
	if got, err := io.ReadAll(begun); err != nil || len(got) > 0 {
		t.Errorf("%q, %v; want the end", got, err)
	}
	if open := n.Stats().Log.Open; open != 1 {
		t.Errorf("%d connections are open, want the idle one", open)
	}
}

// TestStalledReader checks that writing fails if the other member does not read.
func TestStalledReader(t *testing.T) {
	times := defaultTimes()
	times.stall = 100 * time.Millisecond
	secured(t, func(t *testing.T, config func() Config) {
		c := config()
		c.times = times
		n := start(t, c, nil)
		target := start(t, config(), nil)
		p := proxy(t, target.Address())
		conn, err := dialLog(n, p.Addr())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		p.Set(faulty.Rules{To: faulty.Way{Delay: time.Hour}})
		var timeout net.Error
		if _, err := conn.Write(make([]byte, 64<<20)); !errors.As(err, &timeout) || !timeout.Timeout() {
			t.Errorf("%v, want a timeout", err)
		}
	})
}

// TestTraffic checks the byte counters for the log and for calls.
func TestTraffic(t *testing.T) {
	a, b := start(t, Config{}, nil), start(t, Config{}, named("b"))
	go func() {
		rpc := <-b.Transport().Consumer()
		rpc.Respond(&raft.RequestVoteResponse{Term: 7}, nil)
	}()
	var resp raft.RequestVoteResponse
	request := &raft.RequestVoteRequest{RPCHeader: raft.RPCHeader{Addr: bytes.Repeat([]byte("x"), 1000)}}
	if err := a.Transport().RequestVote("b", raft.ServerAddress(b.Address()), request, &resp); err != nil || resp.Term != 7 {
		t.Fatal(resp, err)
	}
	until(t, "the answer is counted", func() bool { return b.Stats().Log.Written > 0 && a.Stats().Log.Read > 0 })
	sent, received := a.Stats(), b.Stats()
	if sent.Log.Written < 1000 || sent.Log.Written != received.Log.Read || sent.Log.Read != received.Log.Written ||
		sent.Log.Dialed != 1 || received.Log.Accepted != 1 || sent.Log.Open != 1 {
		t.Errorf("sent %+v, received %+v", sent.Log, received.Log)
	}
	if sent.Calls != (Traffic{}) {
		t.Errorf("%+v of calls, of which there was none", sent.Calls)
	}
	answers(t, a, b.Address(), "b")
	if s := a.Stats().Calls; s.Written == 0 || s.Read == 0 || s.Open != 1 {
		t.Errorf("%+v after a call", s)
	}
}

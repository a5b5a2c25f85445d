package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pemba-authz/pemba/internal/lib/retry"
)

// fakeConn answers every call with the result of a function.
type fakeConn struct {
	grpc.ClientConnInterface
	answer func(method string) error
}

func (c fakeConn) Invoke(_ context.Context, method string, _, _ any, _ ...grpc.CallOption) error {
	return c.answer(method)
}

// TestRetryAndFailover makes two calls to two members, and fails the first attempt.
func TestRetryAndFailover(t *testing.T) {
	limited, err := status.New(codes.ResourceExhausted, "slow down").WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(3 * time.Second)})
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		failure  error
		returned codes.Code // by the first call
		attempts []string   // the member, and the time of the fake clock
	}{
		"unavailable": {status.Error(codes.Unavailable, "no leader"), codes.OK, []string{"a at 0s", "b at 0s", "b at 0s", "b at 0s"}},
		"rate limit":  {limited.Err(), codes.OK, []string{"a at 0s", "b at 0s", "b at 0s", "b at 0s"}},
		"size limit":  {status.Error(codes.ResourceExhausted, "too large"), codes.ResourceExhausted, []string{"a at 0s", "b at 0s", "a at 0s"}},
		"deadline":    {status.Error(codes.DeadlineExceeded, "too late"), codes.DeadlineExceeded, []string{"a at 0s", "b at 0s", "b at 0s"}},
		"refusal":     {status.Error(codes.PermissionDenied, "no"), codes.PermissionDenied, []string{"a at 0s", "b at 0s", "a at 0s"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				var attempts []string
				var conns []grpc.ClientConnInterface
				for _, name := range []string{"a", "b"} {
					conns = append(conns, fakeConn{answer: func(method string) error {
						if isProbe(method) {
							return status.Error(codes.Unavailable, "still down")
						}
						attempts = append(attempts, fmt.Sprintf("%s at %v", name, time.Since(began)))
						if len(attempts) == 1 {
							return c.failure
						}
						return nil
					}})
				}
				client := &Client{open: &openWrites{}, members: newMembers(conns...)}
				client.members.turn.Store(1) // a is next
				for i, want := range []codes.Code{c.returned, codes.OK, codes.OK} {
					if _, err := client.WriteSchema(t.Context(), "definition user {}"); status.Code(err) != want {
						t.Errorf("call %d: %v, want %v", i+1, err, want)
					}
				}
				if !slices.Equal(attempts, c.attempts) {
					t.Errorf("attempts %q, want %q", attempts, c.attempts)
				}
			})
		})
	}
}

func isProbe(method string) bool { return strings.HasSuffix(method, "/CheckBulkPermissions") }

func TestCallsSpreadAndAvoidAFailedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var down atomic.Bool
		var calls [3]int
		var conns []grpc.ClientConnInterface
		for i := range calls {
			conns = append(conns, fakeConn{answer: func(method string) error {
				if !isProbe(method) {
					calls[i]++
				}
				if i == 0 && down.Load() {
					return status.Error(codes.Unavailable, "down")
				}
				return nil
			}})
		}
		c := &Client{open: &openWrites{}, members: newMembers(conns...)}
		send := func() [3]int {
			calls = [3]int{}
			for range 30 {
				if _, err := c.Allowed(t.Context(), Query{Resource: Object{"doc", "a"}, Subject: Subject{Type: "user", ID: "ana"}}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
			}
			return calls
		}
		if got := send(); got != [3]int{10, 10, 10} {
			t.Errorf("healthy members got %v calls", got)
		}
		down.Store(true)
		if got := send(); got[0] != 1 || got[1] < 14 || got[2] < 14 {
			t.Errorf("with the first member down, they got %v calls", got)
		}
		down.Store(false)
		if got := send(); got[0] < 9 {
			t.Errorf("after its recovery, they got %v calls", got)
		}
	})
}

// scriptedMember answers after a latency. It refuses its first request if it has a delay.
type scriptedMember struct {
	grpc.ClientConnInterface
	latency, probeLatency, delay time.Duration
	blocking                     bool // a probe waits for the request
	state                        condition

	busy  atomic.Bool
	calls int
	asked func()
}

func (m *scriptedMember) Invoke(ctx context.Context, method string, _, _ any, _ ...grpc.CallOption) error {
	sleep := func(d time.Duration) error { return status.FromContextError(retry.Sleep(ctx, d)).Err() }
	if isProbe(method) {
		if m.blocking && m.busy.Load() {
			return sleep(m.latency)
		}
		return sleep(m.probeLatency)
	}
	m.asked()
	m.calls++
	if m.delay > 0 && m.calls == 1 {
		limited, err := status.New(codes.ResourceExhausted, "slow down").WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(m.delay)})
		return cmp.Or(err, limited.Err())
	}
	m.busy.Store(true)
	defer m.busy.Store(false)
	return sleep(m.latency)
}

func TestDelayAndSilence(t *testing.T) {
	const slow = 5 * time.Second
	const never = time.Hour
	for name, c := range map[string]struct {
		members  []*scriptedMember
		deadline time.Duration
		want     string
	}{
		"shortest delay first":  {[]*scriptedMember{{delay: 2 * time.Second}, {delay: never}}, never, "a 0s, b 0s, a 2s"},
		"shortest delay last":   {[]*scriptedMember{{delay: never}, {delay: 2 * time.Second}}, never, "a 0s, b 0s, b 2s"},
		"short delay or silent": {[]*scriptedMember{{delay: time.Second / 2}, {state: silent, probeLatency: never}}, never, "a 0s, a 500ms"},
		"long delay or silent":  {[]*scriptedMember{{delay: never}, {state: silent, probeLatency: never}}, never, "a 0s, b 0s"},
		"hung":                  {[]*scriptedMember{{latency: never, probeLatency: never}, {}}, never, "a 0s, b 2s"},
		"hung, short deadline":  {[]*scriptedMember{{latency: never, probeLatency: never}, {}}, 800 * time.Millisecond, "a 0s, b 400ms"},
		"slow request":          {[]*scriptedMember{{latency: slow}, {}}, never, "a 0s"},
		"slow cluster":          {[]*scriptedMember{{latency: slow, probeLatency: slow}, {probeLatency: slow}}, never, "a 0s"},
		"request blocks probes": {[]*scriptedMember{{latency: slow, blocking: true}, {latency: slow, blocking: true}}, never, "a 0s, b 2s"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				var attempts []string
				ms := &members{}
				ms.turn.Store(1) // a is next
				for i, m := range c.members {
					m.asked = func() { attempts = append(attempts, fmt.Sprintf("%c %v", 'a'+i, time.Since(began))) }
					ms.all = append(ms.all, &member{conn: m, state: m.state})
				}
				ctx, cancel := context.WithTimeout(t.Context(), c.deadline)
				defer cancel()
				_, err := (&Client{open: &openWrites{}, members: ms}).WriteSchema(ctx, "definition user {}")
				if got := strings.Join(attempts, ", "); err != nil || got != c.want {
					t.Errorf("attempts %q, error %v; want %q", got, err, c.want)
				}
				time.Sleep(slow) // for the last probes
			})
		})
	}
}

func TestCancellationMarksAHungMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hung := &scriptedMember{latency: time.Hour, probeLatency: time.Hour, asked: func() {}}
		c := &Client{open: &openWrites{}, members: newMembers(hung, &scriptedMember{asked: func() {}})}
		failures := 0
		for range 10 {
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(time.Second/2, cancel)
			if _, err := c.WriteSchema(ctx, "definition user {}"); err != nil {
				failures++
			}
			time.Sleep(2 * time.Second)
		}
		if failures != 1 {
			t.Errorf("%d calls failed, want 1", failures)
		}
	})
}

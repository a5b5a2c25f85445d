package synccmd

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/connector/setrows"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// heartbeatTarget records the time up to which readers would trust its rows.
type heartbeatTarget struct {
	setrows.Target
	fresh time.Time
	err   error
}

func (h *heartbeatTarget) Heartbeat(_ context.Context, age time.Duration) error {
	if h.err == nil {
		h.fresh = time.Now().Add(-age)
	}
	return h.err
}

func (h *heartbeatTarget) Age(context.Context) (time.Duration, bool, error) {
	return time.Since(h.fresh), !h.fresh.IsZero(), nil
}

func TestHeartbeatCoversOnlyStoredRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ago := func(seconds time.Duration) time.Time { return time.Now().Add(-seconds * time.Second) }
		target := &heartbeatTarget{}
		w := &syncWatch{
			syncer:  &syncer{target: target, metrics: newSyncMetrics()},
			pending: setrows.Position{Revision: 40},
			latest:  ago(0),
		}
		for _, p := range []setrows.Position{{Revision: 10, Time: ago(50)}, {Revision: 10, Time: ago(40)}, {Revision: 20, Time: ago(30)}, {Revision: 30, Time: ago(10)}, {Revision: 50, Time: ago(5)}, {Revision: 60, Time: ago(2)}} {
			w.heads = append(w.heads, clusterHead{Position: p})
		}
		w.heads[4].upstream = &pembav1.Upstream{CurrentAsOf: timestamppb.New(ago(25))}
		w.heads[5].upstream = &pembav1.Upstream{CurrentAsOf: timestamppb.New(ago(-60))}
		for _, step := range []struct {
			name        string
			stored      uint64
			heard, want time.Time
			err         error
		}{
			{"no head is stored", 9, ago(25), time.Time{}, nil},
			{"two heads of one revision", 10, ago(25), ago(40), nil},
			{"between heads", 19, ago(20), ago(40), nil},
			{"the write fails", 20, ago(20), ago(40), errors.New("connection lost")},
			{"the write is repeated", 20, ago(20), ago(30), nil},
			{"a silent watch may withhold expirations", 30, ago(15), ago(15), nil},
			{"a watch without new heads may be cut off", 40, ago(0), ago(10), nil},
			{"a source is behind", 50, ago(0), ago(25), nil},
			{"the clock of a source is ahead", 60, ago(0), ago(2), nil},
		} {
			w.stored.Revision, w.heard, target.err = step.stored, step.heard, step.err
			if err := w.heartbeat(t.Context()); !errors.Is(err, step.err) {
				t.Fatalf("%s: error %v, want %v", step.name, err, step.err)
			}
			var metric time.Time
			if at := w.metrics.fresh.Load(); at != nil {
				metric = *at
			}
			if !target.fresh.Equal(step.want) || !metric.Equal(step.want) {
				t.Fatalf("%s: heartbeat %v and metric %v, want %v", step.name, target.fresh, metric, step.want)
			}
		}
	})
}

func TestOnlyARefusedKeyEndsAStartedSync(t *testing.T) {
	s := &syncer{flags: &syncFlags{}, keeper: &keeper{lost: func(error) bool { return false }}}
	for code, want := range map[codes.Code][2]bool{ // before and after the start
		codes.Internal: {true, true}, codes.Unimplemented: {false, true}, codes.Unknown: {false, true},
		codes.Unauthenticated: {}, codes.PermissionDenied: {},
	} {
		for i := range want {
			if s.started = i == 1; s.retries(status.Error(code, "")) != want[i] {
				t.Errorf("%v, started=%v: want retries=%v", code, s.started, want[i])
			}
		}
	}
}

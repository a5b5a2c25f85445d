package searchsync

import (
	"math/rand/v2"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pemba-authz/pemba/internal/connector/served"
	"github.com/pemba-authz/pemba/internal/connector/setrows"
)

func TestLongLoadStandsInForHeartbeat(t *testing.T) {
	for name, c := range map[string]struct {
		down     time.Duration // before the first attempt
		attempts int           // of which the last one finishes
		excused  bool
	}{
		"reload":       {time.Minute, 1, true},
		"expired":      {2 * time.Hour, 1, false},
		"failed loads": {time.Minute, 2, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(name, err)
				}
			}
			ctx := t.Context()
			x := &Indexes{
				Config: &Config{Prefix: "pemba", Claim: &served.Claim{}}, writer: writer{id: "a"}, maxChecks: checksPerStep,
				client: &client{http: &http.Client{Transport: newStandIn(t, rand.New(rand.NewPCG(1, 1)))}, base: "http://search"},
			}
			excused := func() bool {
				s, err := x.readStatus(ctx)
				must(err)
				return time.Since(s.Source.Loading) < time.Hour
			}
			l, err := x.Load(ctx)
			must(err)
			must(l.Finish(ctx, setrows.Position{}))
			must(x.Heartbeat(ctx, 0))
			time.Sleep(c.down)
			for range c.attempts {
				l, err = x.Load(ctx)
				must(err)
				for range 9 {
					time.Sleep(10 * time.Minute)
					must(l.Add(ctx, nil))
				}
			}
			if excused() != c.excused {
				t.Errorf("%s: excused is not %t", name, c.excused)
			}
			must(l.Finish(ctx, setrows.Position{}))
			time.Sleep(2 * time.Hour)
			must(x.Heartbeat(ctx, 2*time.Hour))
			if excused() {
				t.Errorf("%s: still excused long after the load", name)
			}
		})
	}
}

package writegate

import (
	"context"
	"testing"
	"time"
)

func TestLagPausesOnlyBetweenParts(t *testing.T) {
	simulate(t, 0, func(l *leader) {
		expect := func(ctx context.Context, what string, w Write, want time.Duration) {
			if took := l.write(ctx, w, 0); took != want {
				t.Errorf("%s took %v, want %v", what, took, want)
			}
		}
		ctx := l.t.Context()
		part := Write{Kind: Bulk, Bytes: Unit}
		l.gate.ReportLag(maxLagPause + time.Second)
		expect(ctx, "the first part", part, 0)
		l.writers.Go(func() { expect(ctx, "the second part", part, maxLagPause) })
		time.Sleep(time.Millisecond)
		for _, kind := range []Kind{Small, Medium, Medium, Reading, FilterRevocation, GuardedRevocation} {
			expect(ctx, "another kind of write", Write{Kind: kind}, 0)
		}
		expect(ctx, "another caller's first part", Write{Caller: "other", Kind: Bulk}, 0)
		l.drain()
		hurried, cancel := context.WithTimeout(ctx, time.Second/2)
		defer cancel()
		expect(hurried, "a part with a deadline", part, time.Second/4)
		expect(ctx, "a part at the end of the lease", part, 3*time.Second/4)
		expect(ctx, "a later part", part, 0)
	})
}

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
		l.gate.ReportLag(10 * time.Second)
		expect(ctx, "the first part", part, 0)
		l.write(ctx, part, time.Second)
		l.writers.Go(func() { expect(ctx, "the part after a slow one", part, maxLagPause) })
		time.Sleep(time.Millisecond)
		for _, kind := range []Kind{Small, Medium, Reading, FilterRevocation, GuardedRevocation, BulkRevocation} {
			l.write(ctx, Write{Kind: kind}, cheap)
			expect(ctx, "another kind of write", Write{Kind: kind}, 0)
		}
		expect(ctx, "another caller's first part", Write{Caller: "other", Kind: Bulk}, 0)
		l.drain()
		l.write(ctx, part, cheap)
		expect(ctx, "the part after a cheap one", part, lagPauseFactor*cheap)
		l.write(ctx, part, time.Second)
		hurried, cancel := context.WithTimeout(ctx, time.Second/2)
		defer cancel()
		expect(hurried, "a part with a deadline", part, time.Second/4)
		l.write(ctx, part, 10*time.Second)
		expect(ctx, "a part after the lease", part, 0)
	})
}

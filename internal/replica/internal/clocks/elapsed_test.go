package clocks

import (
	"testing"
	"time"
)

// TestElapsedClock simulates a process that runs, a machine that sleeps, and a
// change of the wall clock.
func TestElapsedClock(t *testing.T) {
	wall, steady := 1000*time.Hour, time.Duration(0)
	c := elapsedOf(func() (time.Duration, time.Duration) { return wall, steady })
	w := NewRunTime(c.Now)
	want := time.Duration(0)
	for _, step := range []struct {
		wall, steady, passed time.Duration
		paused               bool
		what                 string
	}{
		{50 * time.Millisecond, 50 * time.Millisecond, 50 * time.Millisecond, false, "it runs"},
		{time.Minute, time.Minute, time.Minute, true, "the process is stopped"},
		{time.Hour, 10 * time.Millisecond, time.Hour, true, "the machine is suspended"},
		{time.Second, time.Second + time.Millisecond, time.Second + time.Millisecond, true, "the wall clock is corrected a little"},
		{-time.Hour, 50 * time.Millisecond, 50 * time.Millisecond, false, "the wall clock is set back"},
		{50 * time.Millisecond, 50 * time.Millisecond, 50 * time.Millisecond, false, "it runs on"},
		{time.Hour, 50 * time.Millisecond, time.Hour, true, "the wall clock is set forward, which cannot be told from a suspension"},
	} {
		wall, steady, want = wall+step.wall, steady+step.steady, want+step.passed
		if got := c.Now(); got != want {
			t.Errorf("%s: %v have passed; want %v", step.what, got, want)
		}
		ran := w.Now()
		w.wake()
		if again := w.Now(); again-ran > stampGap || (step.paused && again != ran) {
			t.Errorf("%s: the process has run for %v, and then for %v", step.what, ran, again)
		}
		pass := 10 * time.Millisecond
		wall, steady, want = wall+pass, steady+pass, want+pass
		w.wake()
	}
}

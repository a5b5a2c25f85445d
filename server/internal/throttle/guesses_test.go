package throttle

import (
	"fmt"
	"testing"
	"time"
)

func TestOnlyShortGuessesLeaveDebt(t *testing.T) {
	start := time.Now()
	later := func() time.Time { return start.Add(time.Minute) }
	for length, want := range map[int]bool{ShortToken - 1: true, ShortToken: false} {
		var g guesses
		for i := range 1000 {
			g.add(fmt.Sprintf("%0*d", length, i), start)
		}
		if got := g.exhausted(later); got != want {
			t.Errorf("a minute after 1,000 guesses of %d bytes: exhausted is %t, want %t", length, got, want)
		}
		if len(g.recent) > maxRemembered {
			t.Errorf("%d tokens are remembered", len(g.recent))
		}
	}
}

package throttle

import (
	"fmt"
	"testing"
	"time"
)

func TestGuessesAreForgotten(t *testing.T) {
	start := time.Now()
	var g guesses
	for i := range 1000 {
		g.add(fmt.Sprint(i), start)
	}
	if !g.exhausted(start) || g.exhausted(start.Add(time.Second)) {
		t.Error("the next guess must wait for one second")
	}
	if len(g.recent) > maxRemembered {
		t.Errorf("%d tokens are remembered", len(g.recent))
	}
}

package fairqueue

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv"
)

func TestResumeIsNeitherRefusedNorPaused(t *testing.T) {
	q, who := New(Config{Long: 1}), Caller{Key: "a"}
	var busy Turn
	if err := q.Enter(t.Context(), &busy, who, true); err != nil {
		t.Fatal(err)
	}
	defer busy.Leave()
	busy.line.key.typical[long] = time.Hour
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 2)
	for range cap(ended) {
		go func() { ended <- q.Resume(ctx, &Turn{begun: true}, who, true) }()
	}
	testenv.Eventually(t, "both wait as new calls", func() bool {
		q.mu.Lock()
		defer q.mu.Unlock()
		return len(ended) > 0 || q.waits[long] == cap(ended) && q.paused == 0
	})
	cancel()
	for range cap(ended) {
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	}
}

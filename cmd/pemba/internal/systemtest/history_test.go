package systemtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv"
)

func TestEveryCopyEqualsTheModel(t *testing.T) {
	first := testenv.Seed(t)
	histories := uint64(testenv.Size(2, 8))
	var until time.Time
	if text := os.Getenv("PEMBA_SOAK"); text != "" {
		duration, err := time.ParseDuration(text)
		if err != nil {
			t.Fatalf("PEMBA_SOAK: %v", err)
		}
		until = time.Now().Add(duration)
	}
	for seed := first; seed-first < histories || time.Now().Before(until); seed++ {
		h := drawHistory(seed)
		log, err := h.run(t)
		if err == nil {
			continue
		}
		steps := len(h.steps)
		minimize(h.steps, time.Now().Add(minimizeFor), func(fewer []step) bool {
			shorterLog, shorterErr := history{seed, fewer}.run(t)
			if shorterErr != nil {
				log = shorterLog
				err = shorterErr
			}
			return shorterErr != nil
		})
		t.Fatalf("PEMBA_SEED=%d: a history of %d steps fails. Minimized:\n\t%s\n%v", seed, steps, strings.Join(log, "\n\t"), err)
	}
}

// action is a change or a route. It does nothing in a state to which it does not apply.
type action struct {
	name   string
	weight int
	do     func(*world)
}

// step has its own seed, so that it can run without the steps before it.
type step struct {
	*action
	seed    uint64
	compare bool
}

type history struct {
	seed  uint64
	steps []step
}

// drawHistory takes every route once, in random order, with some changes before each. Continuous
// backup occurs more often, because its result depends on what the first full backup had.
func drawHistory(seed uint64) history {
	random := rand.New(rand.NewPCG(seed, 0))
	var weighted []*action
	for i := range changes {
		weighted = append(weighted, slices.Repeat([]*action{&changes[i]}, changes[i].weight)...)
	}
	var order []*action
	for i := range routes {
		order = append(order, slices.Repeat([]*action{&routes[i]}, routes[i].weight)...)
	}
	random.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	h := history{seed: seed}
	for _, route := range order {
		for range 3 + random.IntN(8) {
			h.steps = append(h.steps, step{pick(random, weighted), random.Uint64(), random.IntN(8) == 0})
		}
		for i := range beforeRoute {
			if random.IntN(4) < beforeRoute[i].weight {
				h.steps = append(h.steps, step{&beforeRoute[i], random.Uint64(), false})
			}
		}
		h.steps = append(h.steps, step{route, random.Uint64(), true}, step{&afterRoute, random.Uint64(), false})
	}
	// The last store must accept changes too.
	for i := range 4 {
		h.steps = append(h.steps, step{pick(random, weighted), random.Uint64(), i == 3})
	}
	return h
}

// failure ends a history. Unlike t.Fatal, it lets the test try shorter ones.
type failure struct{ error }

func failf(format string, args ...any) { panic(failure{fmt.Errorf(format, args...)}) }

func check(err error) {
	if err != nil {
		panic(failure{err})
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func attempt(f func()) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case failure:
			err = p.error
		default:
			panic(p)
		}
	}()
	f()
	return nil
}

// historyTimeout ends a history that hangs. It is far above what a busy machine needs.
const historyTimeout = 10 * time.Minute

// run returns what the steps did, up to the first failure.
func (h history) run(t *testing.T) ([]string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), historyTimeout)
	defer cancel()
	w := newWorld(ctx, t, h.seed)
	defer w.close()
	err := attempt(func() {
		w.begin()
		for _, s := range h.steps {
			w.random = rand.New(rand.NewPCG(s.seed, 0))
			w.log = append(w.log, s.name)
			s.do(w)
			w.record()
			if s.compare {
				w.compare(w.primary)
			}
		}
	})
	return w.log, err
}

const minimizeFor = 2 * time.Minute

// minimize removes ever smaller runs of steps while the rest still fails, and returns that rest.
func minimize[T any](steps []T, deadline time.Time, fails func([]T) bool) []T {
	for size := len(steps) / 2; size > 0; size /= 2 {
		for end := len(steps); end > 0 && time.Now().Before(deadline); end -= size {
			fewer := slices.Delete(slices.Clone(steps), max(end-size, 0), end)
			if fails(fewer) {
				steps = fewer
			}
		}
	}
	return steps
}

func TestMinimize(t *testing.T) {
	steps := make([]int, 100)
	for i := range steps {
		steps[i] = i
	}
	needed := []int{7, 8, 61}
	got := minimize(steps, time.Now().Add(time.Hour), func(rest []int) bool {
		return !slices.ContainsFunc(needed, func(n int) bool { return !slices.Contains(rest, n) })
	})
	if !slices.Equal(got, needed) {
		t.Errorf("minimized to %v, want %v", got, needed)
	}
}

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

func oneOf[T any](random *rand.Rand, from ...T) T { return pick(random, from) }

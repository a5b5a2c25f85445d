package store

import (
	"sync"

	"github.com/pemba-authz/pemba/internal/lib/cpushare"
)

// sectionWorth is the number of items that make a goroutine worthwhile.
const sectionWorth = 2000

// sections splits n items into sections, at most one per available core, and calls do
// for all of them in parallel. It returns the results in order.
func sections[T any](n int, do func(from, to int) T) []T {
	if n < 2*sectionWorth {
		return []T{do(0, n)}
	}
	results := make([]T, min(n/sectionWorth, cpushare.Parallelism()))
	var wg sync.WaitGroup
	for i := range results[1:] {
		wg.Go(func() { results[i+1] = do(n*(i+1)/len(results), n*(i+2)/len(results)) })
	}
	results[0] = do(0, n/len(results))
	wg.Wait()
	return results
}

// background runs one function at a time while its owner goes on. The first error ends it.
type background struct {
	running sync.WaitGroup
	err     error
}

// start runs f once the function before it has succeeded.
func (b *background) start(f func() error) error {
	if err := b.wait(); err != nil {
		return err
	}
	b.running.Go(func() { b.err = f() })
	return nil
}

func (b *background) wait() error {
	b.running.Wait()
	return b.err
}

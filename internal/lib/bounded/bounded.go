// Package bounded is a concurrent cache of limited size, for any keys and values.
//
// It wraps otter, which is generic and large. Go compiles it again for each pair of types, and
// again in every package that imports a struct with such a cache. Here it is compiled once.
package bounded

import (
	"context"
	"iter"

	"github.com/maypok86/otter/v2"
)

// Cache forgets the entries that are used least when it is full.
type Cache[K comparable, V any] struct{ held untyped }

// untyped is an interface so that importers do not see otter's types.
type untyped interface {
	GetIfPresent(key any) (any, bool)
	Set(key, value any) (any, bool)
	SetIfAbsent(key, value any) (any, bool)
	Invalidate(key any) (any, bool)
	InvalidateAll()
	All() iter.Seq2[any, any]
	EstimatedSize() int
	WeightedSize() uint64
	load(ctx context.Context, key any, find func() (any, error)) (any, error)
}

// New returns a cache for at most so many entries.
func New[K comparable, V any](entries int) Cache[K, V] {
	return Weighted[K](uint64(entries), func(V) uint32 { return 1 })
}

// Weighted returns a cache whose values together weigh at most most.
func Weighted[K comparable, V any](most uint64, weight func(V) uint32) Cache[K, V] {
	return Cache[K, V]{newUntyped(most, func(_, value any) uint32 { return weight(value.(V)) })}
}

// Get returns the value of a key, and whether the cache has it.
func (c Cache[K, V]) Get(key K) (V, bool) {
	held, found := c.held.GetIfPresent(key)
	value, _ := held.(V)
	return value, found
}

// Set keeps a value.
func (c Cache[K, V]) Set(key K, value V) { c.held.Set(key, value) }

// Len returns the number of entries, which may include some that are being evicted.
func (c Cache[K, V]) Len() int { return c.held.EstimatedSize() }

// Weight returns the total weight of the values.
func (c Cache[K, V]) Weight() uint64 { return c.held.WeightedSize() }

// Clear removes all entries.
func (c Cache[K, V]) Clear() { c.held.InvalidateAll() }

// DeleteFunc removes the entries for which del returns true. It may also remove a value that has
// replaced one of them meanwhile.
func (c Cache[K, V]) DeleteFunc(del func(K, V) bool) {
	for key, value := range c.held.All() {
		if del(key.(K), value.(V)) {
			c.held.Invalidate(key)
		}
	}
}

// Load returns the value of a key, and calls find if the cache does not have it. Callers that
// miss together share one call. An error is not kept.
func (c Cache[K, V]) Load(ctx context.Context, key K, find func() (V, error)) (V, error) {
	held, err := c.held.load(ctx, key, func() (any, error) { return find() })
	value, _ := held.(V)
	return value, err
}

// GetOrMake returns the value of a key, which it creates if the cache does not have it. Callers
// that miss together each create one, and all get the first.
func (c Cache[K, V]) GetOrMake(key K, create func() V) V {
	held, found := c.held.GetIfPresent(key)
	if !found {
		held, _ = c.held.SetIfAbsent(key, create())
	}
	return held.(V)
}

type otterCache struct{ *otter.Cache[any, any] }

// newUntyped must not be inlined, or its callers would compile otter again.
//
//go:noinline
func newUntyped(most uint64, weight func(key, value any) uint32) untyped {
	return otterCache{otter.Must(&otter.Options[any, any]{MaximumWeight: most, Weigher: weight})}
}

func (c otterCache) load(ctx context.Context, key any, find func() (any, error)) (any, error) {
	return c.Get(ctx, key, otter.LoaderFunc[any, any](func(context.Context, any) (any, error) { return find() }))
}

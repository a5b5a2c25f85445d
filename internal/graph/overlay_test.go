package graph

import "testing"

// cachingSource is a Source that has only a result cache.
type cachingSource struct {
	Source
	results map[uint64]any
}

func (s cachingSource) Cached(key uint64) any                { return s.results[key] }
func (s cachingSource) Cache(key uint64, value any, _ int64) { s.results[key] = value }

// A key does not include the private changes, so a shared result could be a wrong grant.
func TestOverlaySharesNoResults(t *testing.T) {
	shared := cachingSource{results: map[uint64]any{1: "stored"}}
	private := Overlay(shared, nil)
	if got := private.Cached(1); got != nil {
		t.Errorf("the overlay reads the result %q", got)
	}
	private.Cache(2, "contextual", 0)
	if got := shared.Cached(2); got != nil {
		t.Errorf("other requests read the result %q", got)
	}
}

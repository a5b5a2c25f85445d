package graph

import (
	"sync"

	"github.com/pemba-authz/pemba/internal/lib/thresholds"
)

// Overlay returns a Source in which private changes are applied; nil if under is nil. Of several
// changes to one relationship, the last counts. It caches nothing.
func Overlay(under Source, changes []Change) Source {
	if under == nil {
		return nil
	}
	return &overlay{shared: under, changes: changes}
}

// overlay does not embed the shared Source: a promoted method could pass results that depend on
// the private changes to other requests.
type overlay struct {
	shared  Source
	changes []Change

	mu          sync.Mutex
	under, view *View
}

func (o *overlay) View() *View {
	under := o.shared.View()
	if under == nil {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.under != under {
		if err := Guard(func() { o.view = under.Overlay(o.changes) }); err != nil {
			o.Discard(err)
			return nil
		}
		o.under = under
	}
	return o.view
}

func (o *overlay) Count(reads int)                   { o.shared.Count(reads) }
func (o *overlay) Discard(cause error)               { o.shared.Discard(cause) }
func (o *overlay) Thresholds() *thresholds.Evaluator { return o.shared.Thresholds() }
func (o *overlay) Rewound() bool                     { return o.shared.Rewound() }

func (o *overlay) Rewind(pause func() error, maxBytes int64) error {
	return o.shared.Rewind(pause, maxBytes)
}

func (*overlay) Seen(uint64) bool         { return false }
func (*overlay) Cached(uint64) any        { return nil }
func (*overlay) Cache(uint64, any, int64) {}
func (*overlay) Kept(uint64) any          { return nil }
func (*overlay) Keep(uint64, any, int64)  {}
func (*overlay) CacheLimit() int64        { return 0 }

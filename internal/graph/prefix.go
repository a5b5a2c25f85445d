package graph

import (
	"hash/maphash"
	"strings"
	"sync"

	"github.com/pemba-authz/pemba/internal/lib/thresholds"
)

// Prefixes map the types that a schema names to those of one group of relationships, so that one
// schema can serve many groups. The zero value maps every type to itself.
type Prefixes struct {
	Schema string // begins every type of the schema
	Stored string // begins every type of the group, and no type of another
}

// StoredType returns the stored name of a type. Whatever the argument, the result is in the group.
func (p Prefixes) StoredType(name string) string {
	return p.Stored + strings.TrimPrefix(name, p.Schema)
}

func (p Prefixes) storedKind(k Kind) Kind {
	k.Type = p.StoredType(k.Type)
	k.SubjectType = p.StoredType(k.SubjectType)
	return k
}

// WithPrefixes returns a Source that has only one group of relationships, under the names of a
// schema; nil if under is nil. Its cached results are separate from those of every other group.
func WithPrefixes(under Source, p Prefixes) Source {
	if under == nil {
		return nil
	}
	return &prefixed{shared: under, prefixes: p, salt: maphash.String(prefixSeed, p.Stored)}
}

var prefixSeed = maphash.MakeSeed()

// prefixed does not embed the shared Source: equal questions have other answers in other groups, so
// a promoted method could pass results between them.
type prefixed struct {
	shared   Source
	prefixes Prefixes
	salt     uint64 // keeps equal questions of different groups from evicting each other

	mu          sync.Mutex
	under, view *View
}

// groupResult is a cached value with its group. Keys may collide, so the salt does not suffice.
type groupResult struct {
	prefixes Prefixes
	value    any
}

func (p *prefixed) View() *View {
	under := p.shared.View()
	if under == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.under != under {
		p.under = under
		p.view = new(*under)
		p.view.prefixes = p.prefixes
	}
	return p.view
}

func (p *prefixed) Cached(key uint64) any { return p.own(p.shared.Cached(key + p.salt)) }
func (p *prefixed) Kept(key uint64) any   { return p.own(p.shared.Kept(key + p.salt)) }

// own returns the value of a cached result, or nil if that belongs to another group.
func (p *prefixed) own(cached any) any {
	if r, ok := cached.(*groupResult); ok && r.prefixes == p.prefixes {
		return r.value
	}
	return nil
}

func (p *prefixed) Cache(key uint64, value any, bytes int64) {
	p.shared.Cache(key+p.salt, &groupResult{p.prefixes, value}, bytes)
}

func (p *prefixed) Keep(key uint64, value any, bytes int64) {
	p.shared.Keep(key+p.salt, &groupResult{p.prefixes, value}, bytes)
}

func (p *prefixed) Seen(key uint64) bool              { return p.shared.Seen(key + p.salt) }
func (p *prefixed) CacheLimit() int64                 { return p.shared.CacheLimit() }
func (p *prefixed) Count(reads int)                   { p.shared.Count(reads) }
func (p *prefixed) Discard(cause error)               { p.shared.Discard(cause) }
func (p *prefixed) Thresholds() *thresholds.Evaluator { return p.shared.Thresholds() }
func (p *prefixed) Rewound() bool                     { return p.shared.Rewound() }

func (p *prefixed) Rewind(pause func() error, maxBytes int64) error {
	return p.shared.Rewind(pause, maxBytes)
}

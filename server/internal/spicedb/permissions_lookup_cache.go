package spicedb

import (
	"cmp"
	"context"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/pagesize"
	"github.com/pemba-authz/pemba/server/bounded"
	"github.com/pemba-authz/pemba/server/internal/wire"
)

// candidates are the possible results of a lookup, which still have to be checked:
// *engine.ResourceCandidates or *engine.SubjectCandidates.
type candidates interface {
	Len() int
	Bytes() int64
	Covers(engine.PageHint) bool
}

// keptCandidates are the latest candidates of a lookup.
type keptCandidates struct {
	candidates
	searches int // how often the lookup had to find candidates
}

// maxPagedSearches is the number of searches for single pages after which a caller is likely to
// read all pages. Then it is cheaper to collect all candidates once.
const maxPagedSearches = 4

// candidateCache keeps the candidates of lookups that are read in pages, so that
// not every page has to find them again. They are never outdated, because the key
// contains the request, the revision and the time.
type candidateCache struct {
	held bounded.Cache[string, keptCandidates]
}

// candidateCacheBytes is the largest size of the cache.
const candidateCacheBytes = 64 << 20

func newCandidateCache() *candidateCache {
	return &candidateCache{bounded.Weighted[string](candidateCacheBytes, func(c keptCandidates) uint32 {
		return uint32(min(c.Bytes()+256, candidateCacheBytes))
	})}
}

// candidatesOf returns the candidates of a lookup: those that an earlier page kept,
// or else those that find returns. It keeps them if there are more than fit on this
// page. Without a limit in the request, it is not known yet whether the caller will
// read all results; then l.keep keeps them if the caller stops early.
func candidatesOf[C candidates](ctx context.Context, l *search, of *wire.Cursors, after string, find func() (C, error)) (C, error) {
	key, resumed := string(of.Head), l.request.GetOptionalCursor() != nil
	page, searches := engine.PageHint{After: after, Size: cmp.Or(int(l.limit), pagesize.Expected(ctx))}, 0
	if resumed {
		held, _ := l.candidates.held.Get(key)
		if found, ok := held.candidates.(C); ok && found.Covers(page) {
			l.kept, l.cost.Candidates = true, found.Len()
			return found, nil
		}
		searches = held.searches
	}
	if searches < maxPagedSearches {
		l.asked.Engine.Page = page
	}
	found, err := find()
	if err != nil || found.Len() <= page.Size && found.Covers(engine.PageHint{After: after}) {
		return found, err
	}
	keep := func() { l.candidates.held.Set(key, keptCandidates{found, searches + 1}) }
	if resumed || l.limit > 0 {
		keep()
	} else {
		l.keep = keep
	}
	return found, nil
}

package server

import "github.com/pemba-authz/pemba/server/bounded"

// candidates are the possible results of a lookup, which still have to be checked:
// *engine.ResourceCandidates or *engine.SubjectCandidates.
type candidates interface {
	Len() int
	Bytes() int64
}

// candidateCache keeps the candidates of lookups that are read in pages, so that
// not every page has to find them again. They are never outdated, because the key
// contains the request, the revision and the time.
type candidateCache struct {
	held bounded.Cache[string, candidates]
}

// candidateCacheBytes is the largest size of the cache.
const candidateCacheBytes = 64 << 20

func newCandidateCache() *candidateCache {
	return &candidateCache{bounded.Weighted[string](candidateCacheBytes, func(c candidates) uint32 {
		return uint32(min(c.Bytes()+256, candidateCacheBytes))
	})}
}

// candidatesOf returns the candidates of a lookup: those that an earlier page kept,
// or else those that find returns. It keeps them if there are more than fit on this
// page. Without a limit in the request, it is not known yet whether the caller will
// read all results; then l.keep keeps them if the caller stops early.
func candidatesOf[C candidates](l *search, of *cursors, find func() (C, error)) (C, error) {
	key, resumed := string(of.head), l.request.GetOptionalCursor() != nil
	if resumed {
		if held, ok := l.candidates.held.Get(key); ok {
			if found, ok := held.(C); ok {
				l.kept, l.cost.Candidates = true, found.Len()
				return found, nil
			}
		}
	}
	found, err := find()
	if err != nil || found.Len() <= int(l.limit) {
		return found, err
	}
	keep := func() { l.candidates.held.Set(key, found) }
	if resumed || l.limit > 0 {
		keep()
	} else {
		l.keep = keep
	}
	return found, nil
}

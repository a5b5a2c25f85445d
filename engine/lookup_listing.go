package engine

import (
	"context"
	"hash/maphash"

	"github.com/pemba-authz/pemba/internal/graph"
)

// Each page of a listing may have its own revision and time, so during writes it finds nothing in
// the result cache. The pages therefore share their candidates across revisions. None of these is
// certain: a page checks each, and so lists only what holds at its own revision. They were collected
// after the listing began, so they lack only results that have changed since then.

// listingKey identifies one lookup of a listing. Another schema has another operation.
type listingKey struct {
	listing string
	query   resultKey
}

// listingState is what a page leaves for the later ones. It is immutable.
type listingState struct {
	key        listingKey
	op         weakOperation
	candidates *candidates // ids that are not certain; nil if the page was found by a scan
	history    pageHistory
}

// listingKey reports false if the engine's page shares nothing with others.
func (e *Engine) listingKey(q *query) (key listingKey, hash uint64, _ bool) {
	if e.Listing == "" || e.Page.Size == 0 {
		return key, 0, false
	}
	// The exceptions of a wildcard must be complete, which those of another revision are not.
	if after, _ := resumeAt(e.Page.After); q.kind == findsSubjects && after < Wildcard {
		return key, 0, false
	}
	context, ok := e.contextKey()
	hash = withContext(q.hash(), context) + maphash.String(hashSeed, e.Listing)
	return listingKey{e.Listing, e.resultKey(q, context)}, hash, ok
}

// listingCandidates returns the candidates of a later page. earlier is the history at its revision.
func (e *Engine) listingCandidates(ctx context.Context, source graph.Source, q *query, key listingKey, hash uint64, earlier pageHistory) (*candidates, error) {
	if left, ok := source.Kept(hash).(*listingState); ok && left.key == key && left.op.is(q.op) {
		if left.candidates != nil && left.candidates.hasPage(e.Page) {
			e.Cost.recalled(left.candidates.len())
			return left.candidates, nil
		}
		earlier = left.history
	}
	c, err := e.collect(ctx, q, earlier)
	if err != nil {
		return nil, err
	}
	if !c.exceeds(e.Page) {
		return c, nil
	}
	state := &listingState{key: key, op: weakOperationOf(q.op), history: c.history}
	size := int64(len(key.listing) + len(key.query.context) + len(q.resource) + len(q.subject.ID))
	if c.covers == (idRange{}) {
		e.cache(source, q, c, c.until, c.bytes()) // until the next write, pages need no checks
		state.candidates = e.uncertainIDs(ctx, source, q, c)
	}
	if state.candidates != nil {
		size += state.candidates.bytes()
	}
	source.Keep(hash, state, size)
	return c, ctx.Err()
}

// uncertainIDs copies the candidates from the current page on, as far as they fit. It may return nil.
func (e *Engine) uncertainIDs(ctx context.Context, source graph.Source, q *query, all *candidates) *candidates {
	after, _ := resumeAt(e.Page.After)
	kept := e.copyIDs(ctx, q, all, after, e.roomForIDs(source))
	if kept == nil {
		return nil
	}
	for i := range kept.list {
		kept.list[i].level = min(kept.list[i].level, candidate)
	}
	return kept
}

package ossync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/retry"
)

// phase is one pass over the dirty documents. While revoking, access only shrinks. Granting
// begins once that is searchable, so access then stays within that of the new revision.
type phase bool

const (
	revoking phase = false
	granting phase = true
)

type document struct{ index, id, routing string }

func (h *hit) document() document { return document{h.Index, h.ID, h.Routing} }

// flush writes the dirty documents of one step.
type flush struct {
	*Indexes
	rejected error             // the first revocation that OpenSearch rejected permanently
	stuck    map[document]bool // documents with such a revocation
	held     map[string]bool   // sets in those revocations: a grant to one would reach the wrong subjects
}

// change is one item of a bulk request.
type change struct {
	*hit
	values entries // nil deletes the document
	err    error
}

// run continues after a failure, so that one shard or index does not hold up the others.
func (w *flush) run(ctx context.Context, p phase) (failed error) {
	for _, c := range w.collections {
		if len(c.indexes) == 0 { // once it exists, it is compared in full
			clear(c.dirty)
			continue
		}
		for ids := range slices.Chunk(slices.Sorted(maps.Keys(c.dirty)), batchSize) {
			loop := retry.Loop{MaxAttempts: 1 + retries, Retryable: contended}
			err := loop.Run(ctx, func() error { return w.batch(ctx, c, ids, p, loop.Failures()) })
			failed = cmp.Or(failed, err)
			if _, unreachable := errors.AsType[*url.Error](err); unreachable && c.refreshErr == nil || errors.Is(err, errDisplaced) {
				break
			}
		}
		if c.unrefreshed && !c.own { // terms lookups read in real time
			failed = cmp.Or(failed, w.refresh(ctx, c))
		}
		if len(c.dirty) == 0 {
			c.dirty = map[string]bool{} // a map that was large stays slow to iterate
		}
	}
	return failed
}

func contended(err error) bool {
	return statusOf(err) == http.StatusConflict || statusOf(err) == http.StatusTooManyRequests
}

// batch writes one phase of some documents, and marks as clean those that need nothing more.
func (w *flush) batch(ctx context.Context, c *collection, ids []string, p phase, attempt int) error {
	hits, unread := w.fetch(ctx, c, ids)
	changes, pending := w.changes(c, hits, p)
	if p == granting && unread == nil {
		var err error
		if changes, err = w.dropPlaceholders(ctx, c, hits, changes); err != nil {
			return err
		}
	}
	if len(changes) > 0 {
		s, err := w.ownStatus(ctx)
		if p == revoking {
			w.writer.mayGrant = false
		} else if err == nil {
			err = w.beginGrants(ctx, &s)
		}
		if errors.Is(err, errDisplaced) || err != nil && p == granting {
			return err
		}
		c.unrefreshed = true
		// The last attempt is unconditional, so that a busy document cannot starve a revocation.
		w.bulk(ctx, c, changes, attempt < retries)
	}
	failed, refused := unread, map[string]bool{}
	for _, ch := range changes {
		switch {
		case ch.err == nil:
		case Lost(ch.err) || !errors.Is(ch.err, errItem):
			failed, pending[ch.ID] = cmp.Or(failed, ch.err), true
		case p == revoking:
			w.hold(c, ch)
			pending[ch.ID] = true
		default:
			if !c.refused[ch.ID] {
				w.skip(fmt.Sprintf("a grant, which will be retried: %v", ch.err))
			}
			c.refused[ch.ID], refused[ch.ID] = true, true
		}
	}
	for _, id := range ids {
		if unread != nil || pending[id] {
			continue
		}
		if delete(c.dirty, id); !refused[id] {
			delete(c.refused, id)
			delete(c.create, id)
		}
	}
	return cmp.Or(w.keepAlive(ctx), failed)
}

// changes returns the writes of a phase, and the IDs that will still differ after them.
func (w *flush) changes(c *collection, hits []*hit, p phase) (changes []*change, pending map[string]bool) {
	pending = map[string]bool{}
	for _, h := range hits {
		if h.absent && !c.own {
			// A missing document grants nothing, whereas a missing subject lacks its exceptions.
			if may := w.creates(c) && c.create[h.ID]; !may || p == revoking {
				pending[h.ID] = may
				continue
			}
		}
		is, want, stuck := c.decode(h.Source), c.want(h.ID), w.stuck[h.document()]
		if len(is) == 0 && c.mapped != nil && !c.mapped[h.Index] { // a write would map the fields as text
			pending[h.ID] = true
			continue
		}
		next := is.toward(want, func(e entry, grants bool) bool { return !stuck && (!grants || p == granting && !w.held[e.name]) })
		if !maps.Equal(next, want) {
			pending[h.ID] = true
		}
		if !maps.Equal(next, is) {
			changes = append(changes, &change{hit: h, values: next})
		}
	}
	return changes, pending
}

// hold records a rejected revocation. Grants that cannot combine with it go on.
func (w *flush) hold(c *collection, ch *change) {
	w.stuck[ch.document()] = true
	w.rejected = cmp.Or(w.rejected, fmt.Errorf("a revocation was rejected, so the indexes are stale: %w", ch.err))
	c.decode(ch.Source).toward(ch.values, func(e entry, _ bool) bool {
		w.held[e.name] = strings.Contains(e.name, "#")
		return false
	})
}

// dropPlaceholders deletes documents that have only permission fields, if the application
// has written the same ID to another shard or index.
func (w *flush) dropPlaceholders(ctx context.Context, c *collection, hits []*hit, changes []*change) ([]*change, error) {
	var repeated []string
	copies := map[string]int{}
	for _, h := range hits {
		if copies[h.ID]++; copies[h.ID] == 2 {
			repeated = append(repeated, h.ID)
		}
	}
	if repeated == nil {
		return changes, nil
	}
	empty, written := map[document]*hit{}, map[string]bool{}
	err := w.scan(ctx, c, search{query: idsQuery(repeated), whole: true}, func(h *hit) {
		for _, field := range c.sourceFields() {
			delete(h.Source, field)
		}
		if len(h.Source) > 0 {
			written[h.ID] = true
		} else if h.Routing == "" {
			empty[h.document()] = h
		}
	})
	changes = slices.DeleteFunc(changes, func(ch *change) bool { return written[ch.ID] && empty[ch.document()] != nil })
	for _, h := range empty {
		if written[h.ID] {
			changes = append(changes, &change{hit: h})
		}
	}
	return changes, err
}

// errItem marks the failure of one document, as opposed to that of its request.
var errItem = errors.New("cannot write")

func (ch *change) lines(c *collection, conditional bool) lines {
	target := object{"_index": ch.Index, "_id": ch.ID}
	if ch.Routing != "" {
		target["routing"] = ch.Routing
	}
	if ch.values == nil || conditional && ch.Term > 0 {
		target["if_seq_no"], target["if_primary_term"] = ch.SeqNo, ch.Term
	} else {
		target["retry_on_conflict"] = 10
	}
	if ch.values == nil {
		return lines{object{"delete": target}}
	}
	return lines{object{"update": target}, object{"doc": c.encode(ch.values), "doc_as_upsert": ch.absent}}
}

// bulk sends changes, and sets the err of each.
func (x *Indexes) bulk(ctx context.Context, c *collection, changes []*change, conditional bool) {
	var body lines
	for _, ch := range changes {
		body = append(body, ch.lines(c, conditional)...)
	}
	type result struct {
		Status int
		Error  cause
	}
	var done struct {
		Items []struct{ Update, Delete result }
	}
	err := x.send(ctx, http.MethodPost, "/_bulk?timeout="+shardTimeout.String(), body, &done)
	if half := len(changes) / 2; statusOf(err) == http.StatusRequestEntityTooLarge {
		if half > 0 {
			x.bulk(ctx, c, changes[:half], conditional)
			x.bulk(ctx, c, changes[half:], conditional)
			return
		}
		err = fmt.Errorf("%w %s in %s: %w", errItem, changes[0].ID, changes[0].Index, err)
	}
	if err == nil && len(done.Items) != len(changes) {
		err = fmt.Errorf("%w: %d results for %d writes to %s", errIncomplete, len(done.Items), len(changes), c.name)
	}
	for i, ch := range changes {
		if ch.err = err; err != nil {
			continue
		}
		r := cmp.Or(done.Items[i].Update, done.Items[i].Delete)
		if r.Status == http.StatusNotFound { // deleted since it was read
			r.Status = http.StatusConflict
		}
		if r.Status != http.StatusOK && r.Status != http.StatusCreated {
			ch.err = fmt.Errorf("%w %s in %s: %w", errItem, ch.ID, ch.Index, &responseError{r.Status, r.Error})
		}
	}
}

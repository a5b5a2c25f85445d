package searchsync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/retry"
)

// flush writes the dirty documents of one step, in the waves of waves.go.
type flush struct {
	*Indexes
	*schedule
	holds
	began time.Time

	failed    error // the first failure that is not a rejection
	rejected  error // the first revocation that OpenSearch rejected permanently
	displaced bool
	revoked   bool // in this wave
	forcing   bool // the waves are over, and overdue documents get their revocations
}

// flush brings the dirty documents to the rows. compared is the error of the preceding comparison.
func (x *Indexes) flush(ctx context.Context, compared error) error {
	w := &flush{
		Indexes: x, schedule: newSchedule(x.collections, x.collections.named(x.subjects()), x.maxChecks), began: time.Now(),
		holds: holds{
			noGrants: compared != nil, checks: checksPerStep,
			blind: map[*collection]bool{}, links: map[string]bool{}, members: map[string]bool{}, wildcards: map[string]*move{},
		},
	}
	w.fail(compared)
	w.survey(ctx)
	w.arrange(w.collections)
	for _, v := range waves() {
		w.run(ctx, v)
	}
	if w.failed != nil || w.rejected != nil {
		w.forcing = true
		for _, k := range []kind{ofSubjects, ofWildcards, ofDocuments} {
			w.run(ctx, wave{k, w.forced})
		}
	}
	w.dropPlaceholders(ctx)
	w.settle()
	return cmp.Or(w.failed, w.rejected)
}

func (w *flush) fail(err error) {
	w.failed = cmp.Or(w.failed, err)
	w.displaced = w.displaced || errors.Is(err, errDisplaced)
}

// batches calls f for parts of some moves. It continues after a failure, so that one shard does not
// hold up the others. It returns the moves that it did not try, as they would fail alike.
func (w *flush) batches(ctx context.Context, c *collection, moves []*move, f func([]*move) error) []*move {
	slices.SortFunc(moves, func(a, b *move) int { return cmp.Compare(a.id, b.id) })
	for len(moves) > 0 && !w.displaced {
		n := min(len(moves), batchSize)
		err := f(moves[:n])
		moves = moves[n:]
		w.fail(err)
		w.fail(w.keepAlive(ctx))
		if _, unreachable := errors.AsType[*url.Error](err); unreachable && c.refreshErr == nil {
			break
		}
	}
	return moves
}

// survey reads the old state.
func (w *flush) survey(ctx context.Context) {
	w.refreshAll(ctx)
	for _, c := range w.collections {
		if len(c.indexes) == 0 { // once it exists, it is compared in full
			clear(c.dirty)
		}
		if c.compared.IsZero() && (c.own || len(c.indexes) > 0) {
			w.markBlind(c)
		}
		var moves []*move
		for id := range c.dirty {
			moves = append(moves, w.include(c, id))
		}
		for _, m := range w.batches(ctx, c, moves, func(part []*move) error { return w.read(ctx, c, part) }) {
			m.copies = nil
			w.markUnread(m)
		}
	}
}

// read replaces the copies of some moves with those that OpenSearch has now.
func (w *flush) read(ctx context.Context, c *collection, moves []*move) error {
	ids := make([]string, len(moves))
	for i, m := range moves {
		ids[i] = m.id
		m.copies = nil
		m.outdated = false
	}
	hits, err := w.fetch(ctx, c, ids)
	answered := map[string]bool{}
	for _, h := range hits {
		m := w.moves[c][h.ID]
		answered[h.ID] = true
		h.values = c.decode(h.Source)
		h.Source = nil
		switch {
		case h.absent && !c.own && !(w.creates(c) && c.create[h.ID]):
		case w.spares(m, h):
			if !h.values.equal(m.want) {
				w.refuse(m, fmt.Errorf("writing %s in %s would erase fields that are not in _source", h.ID, h.Index))
			}
		case len(h.values) == 0 && c.mapped != nil && !c.mapped[h.Index]: // a write would map the fields as text
			m.unmapped = true
		default:
			m.copies = append(m.copies, h)
		}
	}
	for _, m := range moves {
		// A subject that cannot be written lags, and others may depend on its new entries.
		if (err != nil && (!c.direct() || !answered[m.id])) || (m.unmapped && c.own) {
			w.markUnread(m)
		}
	}
	return err
}

// refreshAll makes all writes searchable. Terms lookups read in real time, and need no refresh.
func (w *flush) refreshAll(ctx context.Context) {
	for _, c := range w.collections {
		if !c.unrefreshed || c.own {
			continue
		}
		if err := w.refresh(ctx, c); err != nil {
			w.fail(err)
			w.markBlind(c)
		}
	}
}

// run writes one wave.
func (w *flush) run(ctx context.Context, v wave) {
	for _, c := range w.collections {
		var due []*move
		for _, m := range w.moves[c] {
			if w.due(m, v) {
				due = append(due, m)
			}
		}
		for _, m := range w.batches(ctx, c, due, func(part []*move) error { return w.batch(ctx, c, part, v) }) {
			w.stick(m)
		}
	}
	w.refreshAll(ctx)
	if w.revoked {
		w.writer.mayGrant = false
		w.revoked = false
	}
}

// due reports whether a wave has something to write for a move.
func (w *flush) due(m *move, v wave) bool {
	return m.kind == v.kind && m.stuck == w.forcing &&
		slices.ContainsFunc(m.copies, func(h *hit) bool { return !h.values.equal(v.value(m, h)) })
}

func contended(err error) bool {
	return statusOf(err) == http.StatusConflict || statusOf(err) == http.StatusTooManyRequests
}

// batch writes a wave for some moves, and takes those that fail out of the step.
func (w *flush) batch(ctx context.Context, c *collection, moves []*move, v wave) (failed error) {
	var changes []*change
	loop := retry.Loop{MaxAttempts: 1 + retries, Retryable: contended}
	err := loop.Run(ctx, func() error {
		failed = cmp.Or(failed, w.reread(ctx, c, moves, v))
		changes = w.changes(moves, v)
		if err := w.begin(ctx, changes); err != nil {
			// The epoch cannot change, which stops only grants.
			failed = cmp.Or(failed, err)
			w.noGrants = true
			changes = w.changes(moves, v)
		}
		// The last attempt is unconditional, so that a busy document cannot starve a revocation.
		return w.write(ctx, c, changes, loop.Failures() < retries)
	})
	for _, ch := range changes {
		if ch.err != nil {
			w.giveUp(ch)
		}
	}
	return cmp.Or(err, failed)
}

// reread reads the documents whose versions are unknown, so that their writes are conditional.
func (w *flush) reread(ctx context.Context, c *collection, moves []*move, v wave) error {
	outdated := slices.DeleteFunc(slices.Clone(moves), func(m *move) bool { return !m.outdated || !w.due(m, v) })
	if len(outdated) == 0 {
		return nil
	}
	err := w.read(ctx, c, outdated)
	w.fail(err)
	return err
}

// changes returns the writes of a wave, except those that are held back.
func (w *flush) changes(moves []*move, v wave) (changes []*change) {
	for _, m := range moves {
		if !w.due(m, v) {
			continue
		}
		var own []*change
		for _, h := range m.copies {
			next := v.value(m, h)
			if next == nil { // which would delete the document
				next = entries{}
			}
			if !next.equal(h.values) {
				own = append(own, &change{hit: h, move: m, next: next})
			}
		}
		if w.displaced || (!w.forcing && slices.ContainsFunc(own, func(ch *change) bool { return w.held(m, ch.hit, ch.next) })) {
			w.stick(m)
		} else {
			changes = append(changes, own...)
		}
	}
	return changes
}

// begin checks that this process is still the writer, and changes the epoch if grants need that.
func (w *flush) begin(ctx context.Context, changes []*change) error {
	if len(changes) == 0 {
		return nil
	}
	grants := false
	for _, ch := range changes {
		widens, narrows := ch.move.effect(ch.hit, ch.next)
		grants = grants || widens
		w.revoked = w.revoked || narrows
	}
	s, err := w.ownStatus(ctx)
	if err == nil {
		w.stale = w.began.Sub(s.Source.Heartbeat) > patience
		if grants {
			err = w.beginGrants(ctx, &s)
		}
	}
	if !grants && !errors.Is(err, errDisplaced) { // commit meets the failure again
		return nil
	}
	w.fail(err)
	return err
}

// write sends changes, and returns the first failure that may be transient.
func (w *flush) write(ctx context.Context, c *collection, changes []*change, conditional bool) (failed error) {
	if len(changes) == 0 {
		return nil
	}
	c.unrefreshed = true
	w.bulk(ctx, c, changes, conditional)
	for _, ch := range changes {
		ch.move.outdated = true
		if ch.err == nil {
			ch.values = ch.next
			ch.absent = false
			delete(c.create, ch.ID)
			continue
		}
		ch.move.attempted = append(ch.move.attempted, ch.next)
		if !rejection(ch.err) {
			failed = cmp.Or(failed, ch.err)
		}
	}
	return failed
}

// rejection reports whether one document has refused a write, and will do so again.
func rejection(err error) bool { return errors.Is(err, errItem) && !Lost(err) }

// giveUp handles a write that has failed for this step.
func (w *flush) giveUp(ch *change) {
	m := ch.move
	m.failed = true
	_, revokes := m.effect(ch.hit, m.want)
	if m.c.own { // a copy of a public set needs its exceptions
		_, excepts := m.effect(ch.hit, m.bridged())
		revokes = revokes || excepts
	}
	switch {
	case !rejection(ch.err):
		w.fail(ch.err)
	case revokes:
		w.rejected = cmp.Or(w.rejected, fmt.Errorf("a revocation was rejected, so the indexes are stale: %w", ch.err))
	default: // its other copies go on
		w.refuse(m, ch.err)
		m.copies = slices.DeleteFunc(m.copies, func(h *hit) bool { return h == ch.hit })
		return
	}
	w.stick(m)
}

// refuse skips a grant. The document grants too little, which endangers no other.
func (w *flush) refuse(m *move, err error) {
	if !m.c.refused[m.id] {
		w.skip(fmt.Sprintf("a grant, which will be retried: %v", err))
	}
	m.c.refused[m.id] = true
	m.refused = true
}

// settle marks as clean the documents that need nothing more.
func (w *flush) settle() {
	for c, moves := range w.moves {
		c.dirty = map[string]bool{} // a map that was large stays slow to iterate
		for id, m := range moves {
			if m.stuck || m.unread || m.unmapped {
				c.dirty[id] = true
			} else if !m.refused {
				delete(c.refused, id)
				delete(c.create, id)
			}
		}
	}
	w.noteWaits()
}

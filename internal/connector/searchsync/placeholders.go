package searchsync

import (
	"context"
	"slices"
)

// dropPlaceholders deletes documents that have only permission fields, if the application has
// written the same ID to another shard or index. That copy has its fields by now.
func (w *flush) dropPlaceholders(ctx context.Context) {
	for _, c := range w.collections {
		var repeated []*move
		for _, m := range w.moves[c] {
			if len(m.copies) > 1 && !m.stuck && !m.unread && !m.unmapped && !m.refused {
				repeated = append(repeated, m)
			}
		}
		untried := w.batches(ctx, c, repeated, func(part []*move) error {
			err := w.deletePlaceholders(ctx, c, part)
			for _, m := range part {
				m.stuck = err != nil
			}
			return err
		})
		for _, m := range untried {
			m.stuck = true
		}
	}
	w.refreshAll(ctx)
}

func (w *flush) deletePlaceholders(ctx context.Context, c *collection, moves []*move) error {
	var ids []string
	for _, m := range moves {
		ids = append(ids, m.id)
	}
	var changes []*change
	written := map[string]bool{}
	err := w.scan(ctx, c, search{query: idsQuery(ids), whole: true}, func(h *hit) {
		for _, field := range c.sourceFields() {
			delete(h.Source, field)
		}
		if len(h.Source) > 0 {
			written[h.ID] = true
		} else if h.Routing == "" {
			changes = append(changes, &change{hit: h, move: w.moves[c][h.ID]})
		}
	})
	changes = slices.DeleteFunc(changes, func(ch *change) bool { return !written[ch.ID] })
	if err != nil || len(changes) == 0 {
		return err
	}
	if _, err := w.ownStatus(ctx); err != nil {
		return err
	}
	err = w.write(ctx, c, changes, true)
	for _, ch := range changes {
		if rejection(ch.err) {
			w.refuse(ch.move, ch.err)
		}
	}
	return err
}

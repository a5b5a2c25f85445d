package largechange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/change/cascade"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// Keys in the metadata of transactions.
const (
	cascadeKey = "pemba-cascade" // the journal of the cascade that made it
	undoKey    = "undoes"
)

// resume reads the journal of earlier rounds and calls, and what has happened since.
func (p *CascadePlan) resume(ctx context.Context, snap *replica.Snapshot) error {
	var began store.Revision
	for page, err := range snap.Documents(ctx, p.Journal, "") {
		if err == nil {
			err = p.Resume(page.Value)
		}
		if err != nil {
			return err
		}
		began = min(cmp.Or(began, page.Version), page.Version)
	}
	p.Resumed = began != 0
	if !p.Resumed {
		return nil
	}
	err := p.replay(ctx, snap, began)
	if _, expired := errors.AsType[*store.ExpiredRevisionError](err); expired {
		p.Stale = true
		return p.replay(ctx, snap, 0) // all that is retained
	}
	return err
}

func (p *CascadePlan) replay(ctx context.Context, snap *replica.Snapshot, after store.Revision) error {
	p.Earlier = nil
	selector := store.Select(p.Store.Filter())
	for record, err := range snap.Records(ctx, after, backend.Pause) {
		if err != nil {
			return err
		}
		if record.Expiry {
			continue
		}
		metadata := record.Metadata()
		own := metadata[cascadeKey] == p.Journal
		if own {
			p.Earlier = append(p.Earlier, uint64(record.Revision))
		}
		undoesRecent := !p.Stale && firstUndone(metadata) > after
		for change := range record.Changes(selector) {
			if p.Changed(&change.Relationship, editorOf(change.Op, own, undoesRecent)) && metadata[undoKey] != nil {
				p.Earlier = nil
			}
		}
		if err := record.Err(); err != nil {
			return err
		}
	}
	return nil
}

// firstUndone returns the lowest revision that an undo has selected, or 0 for another transaction.
func firstUndone(metadata map[string]any) (first store.Revision) {
	revisions, _ := metadata[undoKey].(string)
	if _, err := fmt.Sscanf(revisions, "%d", &first); err != nil {
		return 0
	}
	return first
}

func editorOf(op store.Op, own, undoesRecent bool) cascade.Editor {
	switch {
	case own:
		return cascade.ByCascade
	case !undoesRecent:
		return cascade.ByOther
	case op == store.Delete:
		return cascade.ByRedo
	}
	return cascade.ByUndo
}

func (r *cascadeRound) writeJournal(ctx context.Context) error {
	number := 0
	for page, err := range r.plan.NewPages() {
		if err := cmp.Or(err, r.plan.Err()); err != nil {
			return err
		}
		number++
		key := fmt.Sprintf("%s%d-%d", r.plan.Journal, r.plan.Plan.At, number)
		if err := r.writePage(ctx, store.DocumentUpdate{Key: key, Class: store.ClassOpen, Value: page}); err != nil {
			return err
		}
	}
	return nil
}

func (r *cascadeRound) writePage(ctx context.Context, page store.DocumentUpdate) error {
	if r.plan.Store == nil {
		_, err := r.changeJournal(ctx, page)
		return err
	}
	// Only while the store exists, because the page must be removed with its data.
	_, err := r.commit(ctx, nil, store.Transaction{Documents: []store.DocumentUpdate{page}})
	return err
}

func (s *Runner) removeJournal(ctx context.Context, journal string) error {
	const pagesPerTransaction = 100
	snap, err := s.SnapshotForWrite(ctx, 0)
	if err != nil {
		return err
	}
	defer snap.Close()
	var pages []store.DocumentUpdate
	for page, err := range snap.Documents(ctx, journal, "") {
		if err != nil {
			return err
		}
		pages = append(pages, store.DocumentUpdate{Key: page.Key})
	}
	for part := range slices.Chunk(pages, pagesPerTransaction) {
		if _, err := s.changeJournal(ctx, part...); err != nil {
			return err
		}
	}
	return nil
}

func (s *Runner) changeJournal(ctx context.Context, pages ...store.DocumentUpdate) (replica.Result, error) {
	return s.ProposeKeyed(backend.WithWriter(ctx, backend.ByCascade), store.Transaction{Documents: pages}, "")
}

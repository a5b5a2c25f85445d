package archive

import (
	"context"
	"fmt"
	"iter"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/store"
)

// Later yields the revisions after one, each once and in order. It yields an error for those that it
// cannot read, and continues behind them, because such damage is a common reason to restore an
// earlier point. It ends early if ctx does, or after a download has failed.
func (c *Catalog) Later(ctx context.Context, key backup.Key, after store.Revision) iter.Seq2[*store.Delta, error] {
	return func(yield func(*store.Delta, error) bool) {
		r := &replay{catalog: c, key: key, include: c.end.Revision}
		r.Revision = after
		for !r.reached() {
			r.Skipped = nil
			for d := range r.downloads(ctx) {
				if d.err != nil { // the location may be down, and each further download would wait for it
					yield(nil, fmt.Errorf("the revisions after %d were not read: %s: %w", r.Revision, r.path(d.object), d.err))
					return
				}
				if !r.list(ctx, d, yield) {
					return
				}
			}
			if ctx.Err() != nil {
				return
			}
			if r.reached() {
				break
			}
			gap := c.gapAfter(r.Revision)
			if len(r.Skipped) > 0 { // without the right key, there is one for each segment
				gap = fmt.Errorf("%w: %w", gap, r.Skipped[0])
			}
			if !yield(nil, gap) {
				return
			}
			r.Revision = c.gapEnd(r.Revision)
		}
		if c.endFault != nil {
			yield(nil, c.endFault)
		}
	}
}

// list yields the new revisions of a segment, and reports whether the caller wants more. A fault is
// only kept, because an overlapping segment may have the same revisions.
func (r *replay) list(ctx context.Context, d download, yield func(*store.Delta, error) bool) bool {
	_, readers, err := d.readers(r.key)
	if err != nil {
		r.Skipped = append(r.Skipped, r.fault(ctx, d.object, err))
		return true
	}
	for delta, err := range store.ReadDeltas(readers[0], readers[1]) {
		if err != nil {
			r.Skipped = append(r.Skipped, r.fault(ctx, d.object, err))
		} else if delta.Revision > r.Revision {
			r.Revision = delta.Revision
			if !yield(delta, nil) {
				return false
			}
		}
	}
	return true
}

// End returns the newest revision that the timeline is known to have had.
func (c *Catalog) End() store.Point { return c.end.Point }

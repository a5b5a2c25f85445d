package largechange

import (
	"context"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/store"
)

// DeleteLiterally deletes what the filters of tx match, within their limit, as SpiceDB does. It makes no
// review, and needs no safe order, although it follows one as far as that exists. more reports whether a
// partial delete has left matches.
func (s *Runner) DeleteLiterally(ctx context.Context, tx store.Transaction) (_ backend.Written, more bool, err error) {
	d := s.newDeleter(s.MainSchema(), tx, nil)
	d.literal = true
	switch asked := tx.Deletes[0]; {
	case asked.Limit == 0:
		err = s.Run(ctx, Job{Produce: d.planAll, Contended: deleteContended})
	case asked.Partial:
		more, err = d.deletePage(ctx, asked.Limit)
	default:
		err = d.deleteAtOnce(ctx, tx, d.key(ctx))
	}
	return d.done, more, err
}

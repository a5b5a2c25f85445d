package replica

import "github.com/pemba-authz/pemba/internal/store"

// moves follow the chains in kindMoving.
func (e *encoder) moves(tx *store.Transaction) {
	e.Count(len(tx.Moves))
	for _, m := range tx.Moves {
		e.String(m.Type)
		e.String(m.From)
		e.String(m.To)
		e.Bool(m.Subjects)
	}
	e.Count(min(max(tx.MoveLimit, 0), store.MaxDelete))
}

func (d *decoder) moves(tx *store.Transaction) {
	tx.Moves = list(d, func() store.Move {
		return store.Move{Type: d.String(), From: d.String(), To: d.String(), Subjects: d.Bool()}
	})
	tx.MoveLimit = d.number()
	if len(tx.Moves) == 0 || tx.MoveLimit > store.MaxDelete {
		d.Fail("it has %d moves with the limit %d", len(tx.Moves), tx.MoveLimit)
	}
	if len(d.Rest) > 0 {
		tx.SchemaSeen = new(store.Revision(d.Uvarint()))
	}
}

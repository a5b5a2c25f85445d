package bulk

import "github.com/pemba-authz/pemba/internal/store"

// TupleUpdates converts the updates of one transaction into a store's deletes and writes, in their order.
//
// A Touch must replace the condition of a stored tuple. It becomes a delete and a write, which is all
// that readers of OpenFGA's ReadChanges expect. If the result would exceed limit, the last ones stay
// single writes, because splitting the transaction instead could lift a ban for a moment.
func TupleUpdates(updates []store.Update, limit int, lenient bool) []store.TupleUpdate {
	room := limit - len(updates)
	var tuples []store.TupleUpdate
	for _, u := range updates {
		if u.Op == store.Touch && room > 0 {
			room--
			tuples = append(tuples, store.TupleUpdate{Op: store.Delete, Relationship: u.Relationship.Key(), Lenient: lenient})
			u.Op = store.Create
		}
		tuples = append(tuples, store.TupleUpdate{Op: u.Op, Relationship: u.Relationship, Lenient: lenient})
	}
	return tuples
}

package openfga

import (
	"context"

	fga "github.com/openfga/api/proto/openfga/v1"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// history is the changes of one key between two states of the source. Their order may be
// wrong: a delete can precede the write that it removed.
type history struct {
	key        *fga.TupleKey
	changes    []*fga.TupleChange
	latest     []*fga.TupleKey   // the writes of which one committed last
	stored     bool              // Pemba has the key before them
	unstorable map[string]string // reasons, by the text of a tuple
	doubtful   bool              // the key is to be read at the source
}

// reading is a key as the source had it after a window was read. If the next window has no
// further change of the key, it holds for that window too.
type reading struct {
	tuple   *fga.TupleKey // nil if there is none
	after   int           // the number of the key's changes in the earlier window
	refused bool          // the source does not accept the key as a filter
}

func (r *reading) holds(h *history) bool { return r != nil && r.after == len(h.changes) }

// balance returns the number of writes minus that of deletes.
func (h *history) balance() (n int) {
	for _, c := range h.changes {
		n++
		if removes(c) {
			n -= 2
		}
	}
	return n
}

// addsUp reports whether the changes are possible in some order.
func (h *history) addsUp() bool {
	n := h.balance()
	return n == 0 || (n == 1 && !h.stored) || (n == -1 && h.stored)
}

// replayed returns the tuple that the changes leave in their given order.
func (h *history) replayed() *fga.TupleKey {
	if n := len(h.changes); n > 0 && !removes(h.changes[n-1]) {
		return h.changes[n-1].GetTupleKey()
	}
	return nil
}

// outcome returns the tuple that the source has after the changes, or nil. A key that changes
// too often to be read is decided by counting; ok is false if that leaves its condition open.
func (h *history) outcome(r *reading) (tuple *fga.TupleKey, ok bool) {
	if r.holds(h) && !r.refused {
		return r.tuple, true
	}
	if n := h.balance(); n < 0 || (n == 0 && !h.stored) {
		return nil, true
	}
	for _, k := range h.latest {
		if tuple != nil && text(tuple) != text(k) {
			return nil, false
		}
		tuple = k
	}
	return tuple, tuple != nil
}

// findLatest narrows down which write committed last: one that the previous window lacked.
func (h *history) findLatest(previous *history) {
	earlier := map[changeID]int{}
	for _, c := range previous.changes {
		earlier[idOf(c)]++
	}
	for _, c := range h.changes {
		if id := idOf(c); earlier[id] > 0 {
			earlier[id]--
		} else if !removes(c) {
			h.latest = append(h.latest, c.GetTupleKey())
		}
	}
	if h.latest == nil {
		h.latest = previous.latest
	}
}

// readKeys reads keys at the source, and adds them to readings.
func (s *store) readKeys(ctx context.Context, histories []*history, readings map[string]*reading) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(callsAtOnce / 2)
	for _, h := range histories {
		r := &reading{after: len(h.changes)}
		readings[key(h.key)] = r
		group.Go(func() error {
			filter := &fga.ReadRequestTupleKey{Object: h.key.GetObject(), Relation: h.key.GetRelation(), User: h.key.GetUser()}
			err := pages(func(token string) (string, error) {
				page, err := s.from.Read(ctx, &fga.ReadRequest{StoreId: s.ID, TupleKey: filter, PageSize: wrapperspb.Int32(pageSize), ContinuationToken: token, Consistency: consistent})
				for _, t := range page.GetTuples() {
					if key(t.GetKey()) == key(h.key) {
						r.tuple = t.GetKey()
					}
				}
				return page.GetContinuationToken(), err
			})
			r.refused = invalid(err) && h.unstorable != nil
			if r.refused {
				return nil
			}
			return err
		})
	}
	return group.Wait()
}

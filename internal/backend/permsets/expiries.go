package permsets

import (
	"container/heap"
	"context"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// expiries are the relationships that will expire, of all those that the followed
// permissions depend on. A relationship that was written again can be in the queue twice.
// That is harmless, because each one is read again when it is taken out.
type expiries struct {
	queue     queue
	relations map[string]bool // those that can expire, as "document#viewer"
	scanned   int             // relationships that the last fill read
}

// minRefill keeps a short queue from being filled again at every step.
const minRefill = 16

type expiry struct {
	at           time.Time
	relationship engine.Relationship
}

// queue is a heap with the next relationship to expire at the top.
type queue []expiry

func (q queue) Len() int           { return len(q) }
func (q queue) Less(i, j int) bool { return q[i].at.Before(q[j].at) }
func (q queue) Swap(i, j int)      { q[i], q[j] = q[j], q[i] }

// Push implements heap.Interface.
func (q *queue) Push(x any) { *q = append(*q, x.(expiry)) }

// Pop implements heap.Interface.
func (q *queue) Pop() any {
	last := len(*q) - 1
	x := (*q)[last]
	*q = (*q)[:last]
	return x
}

// fill reads the relationships that expire after the time of a view.
func (e *expiries) fill(ctx context.Context, v *View) error {
	*e = expiries{relations: map[string]bool{}}
	for _, p := range v.List {
		r, _, err := p.relation(v.Schema)
		if err != nil {
			continue
		}
		for _, below := range engine.MadeOf(r) {
			if e.relations[below.String()] || !slices.ContainsFunc(below.Allowed, func(a *schema.Allowed) bool { return a.Expiration }) {
				continue
			}
			e.relations[below.String()] = true
			for r, err := range v.snap.Relationships(ctx, store.Filter{ResourceType: below.Type.Name, Relation: below.Name}, nil) {
				if err != nil {
					return err
				}
				e.scanned++
				if r.Trait.Alive(v.Time) {
					e.add(&r)
				}
			}
		}
	}
	return nil
}

// trim frees the entries of renewed and deleted relationships, which would otherwise stay until
// their old expiration. It waits until the queue has grown enough to pay for the scan.
func (e *expiries) trim(ctx context.Context, v *View) error {
	if len(e.queue) <= 2*e.scanned+minRefill {
		return nil
	}
	return e.fill(ctx, v)
}

func (e *expiries) add(r *engine.Relationship) {
	if r.Trait != nil && !r.Trait.Expires.IsZero() && e.relations[r.Resource.Type+"#"+r.Relation] {
		heap.Push(&e.queue, expiry{r.Trait.Expires, r.Key()})
	}
}

// due reports whether any relationship has expired at a time.
func (e *expiries) due(now time.Time) bool { return len(e.queue) > 0 && !e.queue[0].at.After(now) }

// pass removes the relationships that have expired at a time, and calls f for each.
func (e *expiries) pass(now time.Time, f func(engine.Relationship)) {
	for e.due(now) {
		f(heap.Pop(&e.queue).(expiry).relationship)
	}
}

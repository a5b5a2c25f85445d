package largechange

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/store"
)

// Plans are kept between the pages of a delete, because planning reads every match.
const (
	pagedDeleteAge = time.Minute // after which an unused plan counts as abandoned

	pagedMemoryShare = 4 // all plans together get this fraction of the memory limit
	maxPagedMemory   = 1 << 30
	pagedDiskFactor  = 64       // and their files this multiple of it
	pagedDeleteBytes = 16 << 10 // a plan without its updates and objects
)

type pagedDelete struct {
	*changePlan
	request string         // see pageRequest
	listed  store.Revision // each match up to here is in the plan or in late
	surplus []store.Update // taken from the plan for the next page; fewer than its size
	late    *lateMatches
	bytes   int64 // its share of the budget, without late

	// Guarded by pagedDeletes.mu.
	charged int64
	expiry  *time.Timer
}

// pageRequest identifies the requests that can share a plan.
func pageRequest(filters []store.Filter, limit int) string {
	var b strings.Builder
	fmt.Fprint(&b, limit)
	for _, f := range filters {
		fields := []string{f.ResourceType, f.ResourceID, f.ResourceIDPrefix, f.Relation}
		if s := f.Subject; s != nil {
			fields = append(fields, s.Type, s.ID)
			if s.Relation != nil {
				fields = append(fields, *s.Relation)
			}
		}
		fmt.Fprintf(&b, "%q", fields)
	}
	return b.String()
}

// pagedDeletes keeps plans within a budget of bytes, which only the last one may exceed.
//
// A plan never displaces another: workers take turns, so the least recently used plan is the one
// that is needed next. For the same reason, a plan stays charged while a call uses it.
type pagedDeletes struct {
	mu    sync.Mutex
	idle  map[string][]*pagedDelete // by request
	bytes int64
}

func pagedBudget(l backend.Limits) int64 {
	if l.Memory <= 0 {
		return maxPagedMemory
	}
	return min(l.Memory/pagedMemoryShare, maxPagedMemory)
}

// take returns a plan of a request, or nil. The caller must pass it to put or discard.
func (all *pagedDeletes) take(request string) *pagedDelete {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, p := range all.idle[request] {
		if p.expiry.Stop() { // otherwise its timer owns it
			all.remove(p)
			return p
		}
	}
	return nil
}

func (all *pagedDeletes) remove(p *pagedDelete) {
	rest := slices.DeleteFunc(all.idle[p.request], func(other *pagedDelete) bool { return other == p })
	if len(rest) == 0 {
		delete(all.idle, p.request)
	} else {
		all.idle[p.request] = rest
	}
}

// put keeps a plan for the next page, and reports whether there was room.
func (all *pagedDeletes) put(p *pagedDelete, budget int64) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	growth := p.bytes + p.late.bytes() - p.charged
	if growth > 0 && all.bytes-p.charged >= budget {
		return false
	}
	p.charged += growth
	all.bytes += growth
	if all.idle == nil {
		all.idle = map[string][]*pagedDelete{}
	}
	all.idle[p.request] = append(all.idle[p.request], p)
	p.expiry = time.AfterFunc(pagedDeleteAge, func() { all.discard(p) })
	return true
}

// discard closes a plan, and releases its share of the budget.
func (all *pagedDeletes) discard(p *pagedDelete) {
	all.mu.Lock()
	all.remove(p)
	all.bytes -= p.charged
	all.mu.Unlock()
	p.Close()
}

package replica

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// A member must apply every committed entry, and the graph's delta and Badger's compactions take
// memory in proportion to the write rate. A member that reaches its memory limit refuses checks.
// So a voter reports a shortage to the leader's gate before that.
const (
	memorySampleEvery = 100 * time.Millisecond
	shortageLease     = time.Second // how long a report is valid

	maxShortage = 2 * time.Minute // after that, the writes are not its cause

	// Sampling a shortage collects garbage, which is too expensive to repeat often without an end.
	lastingShortageSampleEvery = 30 * time.Second
)

// WatchMemory shows as Member.LowOnMemory whether isLow reports that this member is low on memory.
// If it is a voter, the cluster slows large writes meanwhile. isLow must not block.
func (r *Replica) WatchMemory(isLow func() bool) {
	r.admission.memory.watch(isLow)
	reporter := shortageReporter{isLow: isLow, send: func() { r.requestThrottle(false) }, log: r.config.Logger, stop: r.stop}
	r.running.Go(func() {
		for reporter.sleep(memorySampleEvery) {
			head := r.Head()
			reporter.report()
			if _, err := r.reads.headWaiters.Wait(r.ctx, r.stop, r.Head, head+1); err != nil {
				return
			}
		}
	})
}

// requestThrottle reports lag, or else a shortage. It ignores errors, because the next report follows shortly.
func (r *Replica) requestThrottle(lagging bool) {
	request := &peerv1.ThrottleRequest{Id: string(r.id), Name: r.config.Name, Lagging: lagging}
	if r.node.established.Load() {
		_, _ = service{r: r}.Throttle(r.ctx, request)
		return
	}
	leader, err := r.node.toLeader()
	if self, _ := r.node.server(r.id); err != nil || self.Suffrage != raft.Voter { // a 0.5.0 leader would heed a read replica
		return
	}
	ctx, cancel := context.WithTimeout(r.ctx, shortageLease)
	defer cancel()
	_, _ = leader.Throttle(ctx, request)
}

// Throttle implements peerv1.PeerServiceServer.
func (s service) Throttle(_ context.Context, req *peerv1.ThrottleRequest) (*peerv1.ThrottleResponse, error) {
	from, member := s.r.node.server(raft.ServerID(req.GetId()))
	switch {
	case !member || from.Suffrage != raft.Voter:
	case req.GetLagging():
		s.r.admission.gate.ReportLag(lagLease)
		s.r.admission.lagLog.Do(func() {
			s.r.config.Logger.Info("large changes are slowed to the rate at which a member applies them", "member", req.GetName())
		})
	default:
		s.r.admission.gate.ReportShortage(shortageLease)
		s.r.complain("large writes are throttled, because a member is low on memory (--memory-limit)", "member", req.GetName())
	}
	return &peerv1.ThrottleResponse{}, nil
}

// shortageReporter renews the report of a shortage, unless slower writes do not end it.
type shortageReporter struct {
	isLow func() bool
	send  func()
	log   *slog.Logger
	stop  <-chan struct{}
}

// report returns when the member has enough memory, or is closed.
func (s shortageReporter) report() {
	for began := time.Now(); time.Since(began) < maxShortage; {
		if !s.isLow() {
			return
		}
		s.send()
		if !s.sleep(memorySampleEvery) {
			return
		}
	}
	s.log.Warn("the node remains low on memory, and no longer throttles writes; raise --memory-limit", "after", maxShortage.String())
	for s.isLow() {
		if !s.sleep(lastingShortageSampleEvery) {
			return
		}
	}
}

// sleep reports whether the member is still open after the duration.
func (s shortageReporter) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-s.stop:
		return false
	}
}

// lowMemoryReportAge is how long a shortage is reported without a new sample. Sampling a shortage
// collects garbage, which is too expensive for each of the leader's surveys.
const lowMemoryReportAge = 10 * time.Second

// memoryHealth reports whether this member refuses requests for lack of memory. Such a member
// still replicates and votes, so it remains healthy for decisions about the quorum.
type memoryHealth struct {
	mu       sync.Mutex
	sample   func() bool // nil without a memory limit
	lowUntil time.Time
}

func (h *memoryHealth) watch(isLow func() bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.sample = isLow
}

func (h *memoryHealth) isLow() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Now().Before(h.lowUntil) {
		return true
	}
	if h.sample == nil || !h.sample() {
		return false
	}
	h.lowUntil = time.Now().Add(lowMemoryReportAge)
	return true
}

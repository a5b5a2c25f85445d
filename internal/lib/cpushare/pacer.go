package cpushare

import (
	"runtime/metrics"
	"sync"
	"time"
)

const (
	// maxSlowdown is how much longer deferred work may sleep than it runs.
	maxSlowdown = 3

	// slice is how long work runs, or sleeps, before it looks for a free core again.
	slice = time.Millisecond

	// pollsPerSleep bounds the cost of looking during the sleep after a long step.
	pollsPerSleep = 10

	// maxStep keeps a wait for a client or a disk from counting as work.
	maxStep = 10 * time.Millisecond
	// maxReportedStep does the same for a suspension of the process.
	maxReportedStep = time.Second
)

// Pacer paces one job that can be deferred. The zero value is ready for use.
type Pacer struct {
	// Urgent, unless it is nil, reports whether the job must not be delayed now.
	Urgent func() bool

	// Capped keeps a job at the minimum rate even if a core is free. It is for maintenance that nobody
	// waits for, because Go reports two cores under any smaller CPU quota.
	Capped bool

	hasCore func() bool // replaces leavesCoreFree in tests
	resumed time.Time   // from when the work of the current step counts

	mu  sync.Mutex
	due time.Time // when the last sleeping step continues at the latest
}

// Pause is called by a job of one goroutine, about once a millisecond or more often.
func (p *Pacer) Pause() {
	began := time.Now()
	if p.resumed.IsZero() {
		p.resumed = began
	}
	worked := min(began.Sub(p.resumed), maxStep)
	if worked < slice {
		Yield()
		return
	}
	p.PauseAfter(worked)
	// Under overload, a sleep lasts until all waiting requests have run. The next step makes up for that.
	overslept := min(max(time.Since(began)-maxSlowdown*worked, 0), maxReportedStep)
	p.resumed = time.Now().Add(overslept / maxSlowdown)
}

// PauseAfter is Pause for a job that measures its own steps. Several of its goroutines may call it
// at once. They share one minimum rate, so that a parallel job gets no more than another.
func (p *Pacer) PauseAfter(worked time.Duration) {
	Yield()
	if p.mayContinue() {
		return
	}
	allowance := maxSlowdown * min(worked, maxReportedStep)
	due := p.reserve(allowance)
	for time.Now().Before(due) {
		time.Sleep(min(max(slice, allowance/pollsPerSleep), time.Until(due)))
		if p.mayContinue() {
			p.refund(min(allowance, time.Until(due)))
			return
		}
	}
}

func (p *Pacer) mayContinue() bool {
	hasCore := p.hasCore
	if hasCore == nil {
		hasCore = leavesCoreFree
	}
	if !p.Capped && (!requests.expected(time.Now()) || hasCore()) {
		return true
	}
	return p.Urgent != nil && p.Urgent()
}

// reserve returns when a step continues even without a free core.
func (p *Pacer) reserve(allowance time.Duration) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := time.Now(); p.due.Before(now) {
		p.due = now
	}
	p.due = p.due.Add(allowance)
	return p.due
}

// refund returns the unused part of a reservation.
func (p *Pacer) refund(unused time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.due = p.due.Add(-max(unused, 0))
}

// leavesCoreFree reports whether a core is free although the caller runs. With a single core, it
// reports whether nothing else needs it. Counting goroutines includes those of the garbage collector
// and of libraries, which call nothing here.
func leavesCoreFree() bool {
	samples := []metrics.Sample{{Name: "/sched/goroutines/running:goroutines"}, {Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(samples)
	busy := samples[0].Value.Uint64() + samples[1].Value.Uint64()
	return int(busy) <= max(Cores()-1, 1)
}

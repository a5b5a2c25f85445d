// Package compaction decides when a member rewrites its database, to free the space of pruned history.
//
// A compaction runs on request, or when the floor has passed enough history. Looking for garbage takes
// a scan of all keys, so the pause between two scans grows with their duration (pace.go). At most one runs.
//
// The only lock is that of Scheduler, which calls nothing while it holds it.
package compaction

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

// Config is what a Scheduler needs of its member.
type Config struct {
	Store  *store.Store
	Logger *slog.Logger

	Usable func() error

	// Prune raises the floor before a requested compaction, if this member leads.
	Prune func(context.Context) error

	// Rewrite compacts the store if there is space for that, and returns its size before and after.
	Rewrite func(store.Garbage) (before, after uint64, err error)

	// Scrub removes the pruned history from the member's other files, after a rewrite.
	Scrub func(requested bool) error
}

// Status is the state of the compactions. replica.Compaction describes the fields.
type Status struct {
	Running                 bool
	Runs                    uint64
	Error                   string
	BytesBefore, BytesAfter uint64
	Floor                   store.Revision
	Took                    time.Duration
}

// Scheduler runs the compactions of a member. The zero value is ready.
type Scheduler struct {
	mu     sync.Mutex
	status Status
}

// Status returns the current state.
func (s *Scheduler) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// Request asks for a compaction, unless one is running.
func (s *Scheduler) Request() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Running = true
}

// Run compacts the database on request, and when the retention has freed enough, until ctx ends.
func (s *Scheduler) Run(ctx context.Context, c Config) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var pace *reclaimPace
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		requested := s.Status().Running
		if !requested && c.Usable() != nil {
			continue
		}
		if base := c.Store.Base(); pace == nil || base != pace.base {
			pace = &reclaimPace{base: base, floor: c.Store.Floor()}
			pace.begin(time.Now(), c.Store.Unreclaimed())
		}
		if floor := c.Store.Floor(); floor > pace.floor {
			pace.freed += max(c.Store.HistoryBytes(pace.floor, floor), 1)
			pace.floor = floor
		}
		began := time.Now()
		if !requested && !pace.due(began) {
			continue
		}
		garbage, err := s.compact(ctx, &c, requested)
		pace.scanned(began, time.Now(), garbage, err != nil)
		if err != nil && ctx.Err() == nil {
			c.Logger.Warn("the database could not be compacted", "error", err)
		}
	}
}

// compact looks for garbage, and removes it if that is requested or worthwhile.
func (s *Scheduler) compact(ctx context.Context, c *Config, requested bool) (g store.Garbage, err error) {
	began := time.Now()
	if requested {
		err = c.Prune(ctx)
	}
	if err == nil {
		g, err = c.Store.Garbage(ctx)
	}
	if !requested && (err != nil || !g.Worthwhile()) {
		return g, err
	}
	result := Status{Runs: s.Status().Runs + 1, Floor: c.Store.Floor()}
	if err == nil {
		result.BytesBefore, result.BytesAfter, err = c.Rewrite(g)
	}
	if err == nil {
		err = c.Scrub(requested)
	}
	result.Took = time.Since(began)
	if err != nil {
		result.Error = err.Error()
	} else {
		c.Logger.Info("the database was compacted", "bytes_before", result.BytesBefore, "bytes_after", result.BytesAfter, "took", result.Took.String())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status = result
	return g, err
}

package metrics

import (
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/pemba-authz/pemba/internal/replica"
)

// ApplyLag measures the queue of the state machine in time, because a few entries can be minutes
// of work. It remembers when it saw each commit index, at every scrape and every SeriesInterval.
// So its result is a lower bound, at most SeriesInterval too low.
type ApplyLag struct {
	mu      sync.Mutex
	pending []commitMark // not applied yet, the oldest first
}

type commitMark struct {
	index uint64
	seen  time.Time
}

// maxCommitMarks bounds the memory of a node that applies nothing. The oldest marks are kept.
const maxCommitMarks = 4096

// observe returns how long the oldest unapplied entry is known to have been committed.
func (l *ApplyLag) observe(s *replica.Status, now time.Time) time.Duration {
	commit, _ := strconv.ParseUint(s.Raft["commit_index"], 10, 64) // 0 if raft does not know it yet
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending = slices.DeleteFunc(l.pending, func(m commitMark) bool { return m.index <= s.Applied })
	known := s.Applied
	if n := len(l.pending); n > 0 {
		known = l.pending[n-1].index
	}
	if commit > known && len(l.pending) < maxCommitMarks {
		l.pending = append(l.pending, commitMark{commit, now})
	}
	if len(l.pending) == 0 {
		return 0
	}
	return max(now.Sub(l.pending[0].seen), 0)
}

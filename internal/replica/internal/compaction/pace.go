package compaction

import (
	"math/rand/v2"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

// reclaimPace decides when to look for garbage, which takes a scan of all keys.
type reclaimPace struct {
	base  store.Revision // of the database
	floor store.Revision
	freed int64 // bytes of history that the floor has passed since the last scan

	// History that it had passed before this process had the database, and when to scan for that.
	inherited    int64
	inheritedDue time.Time

	// Of the last scan. Before the first, they are estimates.
	ended  time.Time
	took   time.Duration // including the compaction that followed
	total  int64         // bytes that it found
	failed bool
}

const (
	// The pause after a scan is between these multiples of its duration.
	minReclaimPause, maxReclaimPause = 5, 2000

	reclaimRetry = time.Minute

	// scanTimePerByte estimates the duration of a scan from the size of the tables.
	scanTimePerByte = 3 * time.Nanosecond
)

// begin sets the pace for a database that was just opened or loaded, given store.Store.Unreclaimed.
//
// No file says when it was last scanned. Unless its obsolete history alone is worth a compaction,
// an earlier process has probably seen that history, so the pause is the square of the usual
// multiple. It ends at a random time, because a node that restarts more often would never scan.
func (p *reclaimPace) begin(now time.Time, known store.Garbage) {
	p.ended = now
	p.took = time.Duration(known.TotalBytes) * scanTimePerByte
	p.total = known.TotalBytes
	p.inherited = known.Bytes
	p.inheritedDue = now
	if p.inherited > 0 && !known.Worthwhile() {
		multiple := p.multiple(p.inherited)
		longest := p.took * min(multiple*multiple, maxReclaimPause)
		p.inheritedDue = now.Add(rand.N(longest + 1))
	}
}

// multiple returns the pause in durations of a scan. It is shorter the more of the database was freed.
func (p *reclaimPace) multiple(freed int64) time.Duration {
	return time.Duration(min(max(p.total/freed, minReclaimPause), maxReclaimPause))
}

// due reports whether the pause is over.
func (p *reclaimPace) due(now time.Time) bool {
	if p.inherited > 0 && !now.Before(p.inheritedDue) {
		return true
	}
	if p.freed == 0 {
		return false
	}
	pause := p.took * p.multiple(p.freed)
	if p.failed {
		pause = max(pause, reclaimRetry, 100*p.took)
	}
	return now.Sub(p.ended) >= pause
}

// scanned records a scan, and the compaction that may have followed.
func (p *reclaimPace) scanned(began, ended time.Time, found store.Garbage, failed bool) {
	p.ended = ended
	p.took = ended.Sub(began)
	p.total = found.TotalBytes - found.Bytes
	p.failed = failed
	if failed {
		p.freed += p.inherited
	} else {
		p.freed = 0
	}
	p.inherited = 0
}

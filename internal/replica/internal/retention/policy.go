package retention

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"sync"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/durable"
	"github.com/pemba-authz/pemba/internal/store"
)

// Config is what the operator has specified for one process.
type Config struct {
	Path     string // of the record; "" keeps none
	Explicit Limits
	Replace  bool // Explicit replaces the record; otherwise it can only raise it
	Long     bool // a new cluster gets Long instead of Default
	Short    bool // a new cluster gets Short, unless it gets Long
	Logger   *slog.Logger
}

// Policy is what a member knows about the retention of its directory.
type Policy struct {
	config Config

	mu        sync.Mutex
	effective Limits
	recorded  Limits
	inferred  Limits    // defaults that the history is consistent with
	lastRun   time.Time // the confirmed time at which the previous process ended
	metShort  bool      // another member has reported shortAge
}

// New returns a policy whose limits are unknown until Load.
func New(c Config) *Policy { return &Policy{config: c} }

// Load combines the configured limits with the recorded ones. It precedes every other use. Only a
// new cluster is known to have no history beyond the default: a joining node receives some.
func (p *Policy) Load(newCluster bool, lastRun time.Time) {
	c := &p.config
	initial := Default()
	if c.Long {
		initial = Long()
	} else if c.Short {
		initial = Short()
	}
	if c.Path == "" {
		p.effective = c.Explicit.or(initial)
		return
	}
	p.lastRun = lastRun
	record, err := Read(c.Path)
	p.recorded = record
	if err != nil && (!c.Replace || c.Explicit.Age == 0) {
		c.Logger.Error("the recorded retention is unreadable, so no default limits the history; serve with --retention, or set Config.Retention, to replace it", "error", err)
		p.effective = c.Explicit.or(unlimited())
		return
	}
	if newCluster {
		record = record.or(initial)
	}
	if c.Replace {
		record = c.Explicit.or(record)
	} else {
		record = Limits{raiseKnown(record.Age, c.Explicit.Age), raiseKnown(record.Revisions, c.Explicit.Revisions)}
	}
	p.effective = c.Explicit.or(record)
	p.record(record)
}

// Effective returns the limits that apply; 0 for one that is not determined yet.
func (p *Policy) Effective() Limits {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.effective
}

// FoundLong records Long on the node that founds a cluster with others, which then adopt it.
// A limit that is configured on any of them takes precedence.
func (p *Policy) FoundLong(others []Limits) {
	initial := Long()
	for _, other := range others {
		if other.Age != 0 {
			initial.Age = 0
		}
		if other.Revisions != 0 {
			initial.Revisions = 0
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.effective = p.effective.or(initial)
	p.record(p.recorded.or(initial))
}

// UseLong raises the limits that have their default, and are not explicit, to Long.
func (p *Policy) UseLong() {
	p.mu.Lock()
	defer p.mu.Unlock()
	current := p.effective.or(Default())
	var longer Limits
	if p.config.Explicit.Age == 0 && isDefaultAge(current.Age) {
		longer.Age = Long().Age
	}
	if p.config.Explicit.Revisions == 0 && current.Revisions == store.DefaultRetentionRevisions {
		longer.Revisions = Long().Revisions
	}
	p.raise(longer)
}

// Adopt raises the limits that are not explicit to those of another member, so that
// this node does not prune by a default when it leads. The lowest defaults and the absence of a
// limit are not adopted, because nobody configured them.
func (p *Policy) Adopt(member string, theirs Limits) {
	p.mu.Lock()
	defer p.mu.Unlock()
	explicit := p.config.Explicit
	p.metShort = p.metShort || theirs.Age == shortAge
	var longer Limits
	if explicit.Age == 0 && theirs.Age > max(p.effective.Age, shortAge) && theirs.Age < math.MaxInt64 {
		longer.Age = theirs.Age
	}
	if explicit.Revisions == 0 && theirs.Revisions > max(p.effective.Revisions, store.DefaultRetentionRevisions) && theirs.Revisions < math.MaxUint64 {
		longer.Revisions = theirs.Revisions
	}
	if longer == (Limits{}) {
		return
	}
	p.raise(longer)
	p.config.Logger.Info("adopted the longer retention of another member", "member", member, "retention", p.effective.Age.String(), "revisions", p.effective.Revisions)
}

// raise applies and records the known fields of longer. It requires mu.
func (p *Policy) raise(longer Limits) {
	p.effective = longer.or(p.effective)
	p.record(longer.or(p.recorded))
}

// record only logs a failure, so that a full disk does not prevent reads. It then
// removes the outdated record, which may be too short.
func (p *Policy) record(l Limits) {
	path := p.config.Path
	if l == p.recorded || path == "" {
		return
	}
	if err := durable.WriteFile(path, fmt.Appendf(nil, recordFormat, l.Age, l.Revisions)); err != nil {
		p.config.Logger.Error("the retention could not be recorded", "error", errors.Join(err, os.RemoveAll(path)))
	}
	p.recorded = l
}

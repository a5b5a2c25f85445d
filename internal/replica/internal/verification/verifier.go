package verification

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

// Config is what a Verifier needs of its member.
type Config struct {
	Marker  *Marker
	Every   time.Duration // negative: only on request
	Rate    int64         // bytes per second; unlimited unless positive
	Now     func() time.Time
	Started time.Time // when the member was opened
	Logger  *slog.Logger

	// Read verifies all stored data once. A *store.CorruptError describes the faults.
	Read func(context.Context, store.VerifyOptions) (store.Verified, error)

	// Rank returns this member's position among the members, and their number; 0 without a cluster.
	Rank func() (rank, members int)

	// Outvoted reports whether a majority of the members has another hash at that revision.
	Outvoted func(context.Context, store.Verified) (bool, error)

	// StepDown transfers the leadership, if this member has it and another can take it.
	StepDown func()
}

// Verifier verifies a member's stored data at intervals, and on request.
type Verifier struct {
	config Config
	marker *Marker

	requests chan struct{} // has an element if a verification was requested
	running  atomic.Bool
	progress atomic.Uint64 // the bits of a float64
	passes   atomic.Uint64
	fault    atomic.Pointer[string]
}

// New returns a verifier that does nothing by itself until Run.
func New(c Config) *Verifier {
	return &Verifier{config: c, marker: c.Marker, requests: make(chan struct{}, 1)}
}

// Status is the state of the verification. replica.Verification describes the fields.
type Status struct {
	Every         time.Duration
	Running       bool
	Progress      float64
	Finished      time.Time
	Took          time.Duration
	Revision      store.Revision
	Hash          store.Hash
	Relationships int64
	Damage        string
	Passes        uint64
	Fault         string
}

// Status returns the current state.
func (v *Verifier) Status() Status {
	passes := v.passes.Load() // read first, so that a caller who sees a higher number also sees the result
	last := v.marker.current.Load()
	var fault string
	if text := v.fault.Load(); text != nil {
		fault = *text
	}
	return Status{
		Passes: passes, Fault: fault,
		Every: max(v.config.Every, 0), Running: v.running.Load(), Progress: math.Float64frombits(v.progress.Load()),
		Finished: last.Finished, Took: last.Took, Revision: last.Revision, Hash: last.Hash, Relationships: last.Relationships, Damage: last.Damage,
	}
}

// Start requests a verification unless one is running. It reports false on a damaged node,
// whose caches cannot be trusted either.
func (v *Verifier) Start() bool {
	if v.marker.Err() != nil && !v.running.Load() {
		return false
	}
	if v.running.Load() {
		return true
	}
	select {
	case v.requests <- struct{}{}:
	default:
	}
	return true
}

// Run verifies the stored data at intervals until ctx ends. A node that was found damaged starts
// at once, and serves requests again if its data is intact.
func (v *Verifier) Run(ctx context.Context) {
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()
	var failed time.Time
	if last := v.marker.current.Load(); last.Damage != "" && !last.Outvoted {
		v.requests <- struct{}{}
	}
	for {
		select {
		case <-v.requests:
		case <-tick.C:
			if v.marker.Err() != nil || time.Since(failed) < retryDelay || !v.due() {
				continue
			}
		case <-ctx.Done():
			return
		}
		err := v.Pass(ctx)
		var fault string
		if err != nil {
			fault = err.Error()
		}
		v.fault.Store(&fault)
		v.passes.Add(1)
		if err != nil && ctx.Err() == nil {
			failed = time.Now()
			v.config.Logger.Warn("the verification of the stored data could not be completed; retrying", "error", err)
		}
	}
}

func (v *Verifier) due() bool {
	c := &v.config
	if c.Every < 0 {
		return false
	}
	rank, members := c.Rank()
	return members > 0 && isDue(c.Now(), c.Started, v.marker.current.Load().Finished, c.Every, rank, members)
}

// Pass verifies the stored data, and compares the recomputed hash with those of the members.
// Damage is a result, not an error.
func (v *Verifier) Pass(ctx context.Context) error {
	v.progress.Store(0)
	v.running.Store(true)
	defer v.running.Store(false)
	o := store.VerifyOptions{
		Progress: func(done, total int64) {
			v.progress.Store(math.Float64bits(float64(done) / float64(max(total, 1))))
		},
		Fault: func(fault string) { v.Quarantine(fault, false) },
	}
	if v.marker.Err() == nil && v.config.Rate > 0 { // a damaged node serves no requests, so it need not rest
		o.Rest = newPace(v.config.Rate).rest
	}
	found, err := v.Verify(ctx, o)
	if corrupt, ok := errors.AsType[*store.CorruptError](err); ok {
		v.marker.update(func(r *result) { r.Damage = corrupt.Msg })
		v.config.Logger.Error("this node's data is damaged", "faults", corrupt.Msg)
		return nil
	}
	if err != nil {
		return err
	}
	v.config.Logger.Info("verified the stored data", "revision", found.Revision, "relationships", found.Relationships, "state_hash", found.Hash.String())
	if found.Revision == 0 {
		return nil
	}
	outvoted, err := v.config.Outvoted(ctx, found)
	if outvoted {
		v.Quarantine(fmt.Sprintf("its state hash at revision %d is %s, which differs from the majority's", found.Revision, found.Hash), true)
	}
	return err
}

// Verify verifies the stored data once, and records a successful result.
func (v *Verifier) Verify(ctx context.Context, o store.VerifyOptions) (store.Verified, error) {
	began := v.config.Now()
	before := v.marker.current.Load().Damage
	found, err := v.config.Read(ctx, o)
	if err != nil {
		return found, err
	}
	now := v.config.Now()
	v.marker.update(func(r *result) {
		next := result{Finished: now, Took: max(now.Sub(began), 0), Revision: found.Revision, Hash: found.Hash, Relationships: found.Relationships}
		if r.Outvoted || r.Damage != before { // the data was known to be consistent, or other work found damage meanwhile
			next.Damage = r.Damage
			next.Outvoted = r.Outvoted
		}
		*r = next
	})
	return found, nil
}

// Quarantine stops the node from answering requests. A leader transfers leadership
// first, and answers until then, because no other node could.
func (v *Verifier) Quarantine(damage string, outvoted bool) {
	if last := v.marker.current.Load(); last.Damage != "" && last.Outvoted == outvoted {
		return
	}
	v.config.Logger.Error(damagedMessage, "fault", damage)
	v.config.StepDown()
	v.marker.update(func(r *result) {
		r.Damage = damage
		r.Outvoted = outvoted
	})
}

package permsets

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// Held keeps the rows of the followed permissions in memory and answers checks and lookups
// from them. So the first check of a permission is as fast as a repeated one.
//
// The rows can be a little older than the revision that a check reads. They still answer
// the check unless a later change affects its subject, or more than single subjects. For
// example, a user who joins a group affects only the checks of that user. Held must be
// closed.
type Held struct {
	source *Source
	log    *slog.Logger
	end    context.CancelFunc
	ended  sync.WaitGroup

	mu   sync.RWMutex
	rows *heldRows // nil: checks are not answered from rows
}

const (
	// mostHeld is the largest number of rows in memory.
	mostHeld = 5_000_000
	// holdAgain is how often Held checks whether the cluster follows permissions, and the
	// delay before it starts again after a failure. The delay doubles with each further
	// failure, up to holdSeldom.
	holdAgain  = time.Second
	holdSeldom = 10 * time.Minute
)

// errUnanswered says that some checks fail because of the data, for example because of a
// caveat that cannot be evaluated. The rows do not show which checks these are.
var errUnanswered = errors.New("some sets cannot be evaluated")

// Hold starts to keep the rows of a source in memory.
func Hold(s *Source, log *slog.Logger) *Held {
	source := *s
	source.Now = func() time.Time { return time.Time{} } // nothing expires then, so the follower never writes
	source.Pause = halfTime()
	ctx, end := context.WithCancel(context.Background())
	h := &Held{source: &source, log: log, end: end}
	h.ended.Go(func() { h.run(ctx) })
	return h
}

// Close stops following and returns when that is done.
func (h *Held) Close() {
	h.end()
	h.ended.Wait()
}

// Check answers whether a subject has a permission on an object at a snapshot with the
// schema s. If the rows cannot answer for certain, known is false.
func (h *Held) Check(snap *replica.Snapshot, s *schema.Schema, resource engine.Object, permission string, subject engine.Subject) (yes, known bool) {
	h.read(s, func(rows *heldRows) { yes, known = rows.check(snap, resource, permission, subject) })
	return yes, known
}

// Resources returns the results of LookupResources, or nil if the rows cannot say them for
// certain.
func (h *Held) Resources(snap *replica.Snapshot, s *schema.Schema, resourceType, permission string, subject engine.Subject) *engine.ResourceCandidates {
	var ids []string
	known := false
	h.read(s, func(rows *heldRows) { ids, known = rows.resourcesOf(snap, resourceType, permission, subject) })
	if !known {
		return nil
	}
	return engine.KnownResources(s.Relation(resourceType, permission), subject, ids)
}

// Subjects returns the results of LookupSubjects for subjects without a relation, or nil if
// the rows cannot say them for certain.
func (h *Held) Subjects(snap *replica.Snapshot, s *schema.Schema, resource engine.Object, permission, subjectType string) *engine.SubjectCandidates {
	var ids []string
	known := false
	h.read(s, func(rows *heldRows) { ids, known = rows.subjectsOf(snap, resource, permission, subjectType) })
	if !known {
		return nil
	}
	return engine.KnownSubjects(s.Relation(resource.Type, permission), resource.ID, subjectType, ids)
}

// read calls f if there are rows for a schema. It does not wait while they are changed:
// the engine answers sooner than a large change is applied.
func (h *Held) read(s *schema.Schema, f func(*heldRows)) {
	if !h.mu.TryRLock() {
		return
	}
	defer h.mu.RUnlock()
	if h.rows != nil && h.rows.schema == s {
		f(h.rows)
	}
}

// Revision returns the revision of the rows, 0 if there are none.
func (h *Held) Revision() store.Revision {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.rows == nil {
		return 0
	}
	return h.rows.revision
}

// Len returns the number of rows.
func (h *Held) Len() int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.rows == nil {
		return 0
	}
	return h.rows.len()
}

func (h *Held) run(ctx context.Context) {
	var looked store.Revision // last revision at which nothing was followed
	patience := holdAgain
	for ctx.Err() == nil {
		head, wait := h.source.Replica.Head(), holdAgain
		if head != looked {
			followed, err := h.follow(ctx)
			h.replace(nil)
			switch {
			case err != nil && ctx.Err() == nil:
				h.log.InfoContext(ctx, "permission sets are temporarily not used for checks", "error", err, "again_in", patience)
				wait, patience = patience, min(2*patience, holdSeldom)
			case followed: // all rows must be read again
				wait, patience = 0, holdAgain
			default:
				looked = head
			}
		}
		rest(ctx, wait)
	}
}

func rest(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// halfTime returns a pause function that rests for as long as it worked, so that requests
// can use the processors.
func halfTime() func(context.Context) error {
	since := time.Now()
	return func(ctx context.Context) error {
		if worked := time.Since(since); worked > time.Millisecond {
			rest(ctx, min(worked, 10*time.Millisecond))
			since = time.Now()
		}
		return ctx.Err()
	}
}

func (h *Held) replace(rows *heldRows) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.rows = rows
}

// follow keeps the rows up to date until all of them must be read again. It reports
// whether the cluster follows any permission.
func (h *Held) follow(ctx context.Context) (bool, error) {
	if some, err := h.listed(ctx); !some || err != nil {
		return false, err
	}
	f, err := h.source.Follow(ctx, nil, "")
	if err != nil {
		return false, err
	}
	defer f.Close()
	rows, err := f.View().held(ctx)
	if err != nil {
		return true, err
	}
	h.replace(rows)
	for {
		step, err := f.Next(ctx, holdAgain)
		switch {
		case err != nil:
			return true, err
		case step == nil:
		case step.Rebuild != "":
			return true, nil
		default:
			h.mu.Lock()
			err = rows.apply(step)
			h.mu.Unlock()
			if err != nil {
				return true, err
			}
			if rows.mostlyGone() {
				return true, nil
			}
			if len(f.finder.types) == 0 { // until then, the time between steps is for its search
				h.linger(ctx, rows, step.took)
			}
		}
	}
}

// After a step, Held waits restFactor times as long as the step took, and at most
// mostPaces times Source.Pace. It goes on sooner if mostMissed checks found the rows too old.
const (
	restFactor = 50
	mostPaces  = 100
	mostMissed = 100
)

// linger lets changes pile up as long as the old rows still answer nearly all questions. A
// step reads each changed set however often it was written, so fewer steps leave more of
// the processors to the writes.
func (h *Held) linger(ctx context.Context, rows *heldRows, took time.Duration) {
	rows.missed.Store(0)
	pace := h.source.Pace
	for left := min(restFactor*took, mostPaces*pace); left > pace && rows.missed.Load() < mostMissed; left -= pace {
		rest(ctx, pace)
	}
}

// listed reports whether the cluster follows any permission.
func (h *Held) listed(ctx context.Context) (bool, error) {
	snap, err := h.source.Replica.Snapshot(ctx, replica.Consistency{Mode: replica.MinimizeLatency})
	if err != nil {
		return false, err
	}
	defer snap.Close()
	list, err := Listed(snap)
	return len(list) > 0, err
}

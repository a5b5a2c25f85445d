package graphindex

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/pemba-authz/pemba/internal/graph"
)

const (
	quietPeriod   = 100 * time.Millisecond // without writes, after which a load has probably ended
	restFactor    = 20                     // optional merges take at most this fraction of the time
	idlePeriod    = time.Hour              // after which run wakes without a reason
	bulkDelta     = 128 << 20              // bytes that even a small base may wait for during an import
	oldBaseLinger = 5 * time.Second        // for cursors at revisions before a merge
	replayTimeout = 30 * time.Second       // for a log that stops before the revision of the file
	maxBackoff    = time.Minute
)

// schedule is what the time of the next refresh depends on.
type schedule struct {
	written, refreshed time.Time
	took               time.Duration
	backoff            time.Duration
	retry              time.Time
	alarm              time.Time // when run wakes by itself
	missing            bool      // the file of the base was deleted
}

func (s *schedule) failed() {
	s.backoff = min(max(2*s.backoff, quietPeriod), maxBackoff)
	s.retry = time.Now().Add(s.backoff)
}

func earliest(times ...time.Time) time.Time { return slices.MinFunc(times, time.Time.Compare) }
func latest(times ...time.Time) time.Time   { return slices.MaxFunc(times, time.Time.Compare) }

// due returns the time of the next refresh. The caller holds writing.
func (x *Index) due() time.Time {
	s := &x.schedule
	v := x.newest()
	quiet := s.written.Add(max(quietPeriod, s.took))
	if v == nil {
		if errors.Is(x.failure, errDeferred) {
			return x.deferredDue()
		}
		if errors.Is(x.failure, errBacklog) { // there is no point in building during an import
			return earliest(s.written.Add(10*quietPeriod), latest(s.retry, s.refreshed.Add(restFactor/4*s.took)))
		}
		return s.retry
	}
	var at time.Time
	base := v.file.base.Size()
	switch delta := v.view.DeltaBytes(); {
	case v.from > x.head.Revision:
		at = s.written.Add(replayTimeout)
	case delta > x.maxDelta(base), s.missing:
	case delta > max(base/32, x.config.Thresholds.MergeBytes):
		at = earliest(quiet, s.refreshed.Add(max(restFactor*s.took, 5*time.Second)))
	case v.file.problem != nil: // the disk may work again
		at = s.refreshed.Add(idlePeriod)
	default:
		at = time.Now().Add(idlePeriod)
	}
	return latest(at, s.retry)
}

// maxDelta returns the size at which a delta is merged at once. It is proportional to a large
// base, so that the merges of an import take linear time, and their memory follows the data.
func (x *Index) maxDelta(base int64) int64 {
	small := min(max(2*base, 2*minBudget), bulkDelta)
	return min(max(small, base/3), x.config.Budget/4)
}

// prioritize lets a merge be deferred until the delta or the backlog is large, because the graph is
// dropped if either exceeds its budget. A build is never deferred. The caller holds writing.
func (x *Index) prioritize() {
	v := x.newest()
	room := min(x.config.Budget/4, bulkDelta/2)
	x.deferrable.Store(v != nil && x.backlog != nil && v.view.DeltaBytes() < x.config.Budget/2 && x.backlog.bytes < room)
}

// checkpointDue returns the time of the next checkpoint, or else alarm. The caller holds writing.
func (x *Index) checkpointDue(alarm time.Time) time.Time {
	if x.needsCheckpoint() {
		return earliest(alarm, x.replay.retry)
	}
	return alarm
}

// reschedule wakes run if it would sleep too long. The caller holds writing.
func (x *Index) reschedule() {
	x.prioritize()
	if due := x.checkpointDue(x.due()); due.Before(x.schedule.alarm) {
		x.schedule.alarm = due
		x.wakeUp()
	}
}

func (x *Index) wakeUp() {
	select {
	case x.wake <- struct{}{}:
	default:
	}
}

func (x *Index) run() {
	defer x.checkpoint()
	for x.ctx.Err() == nil {
		x.writing.Lock()
		due := x.due()
		checkpointDue := x.checkpointDue(due)
		alarm := x.releaseOldBases(checkpointDue)
		x.schedule.alarm = alarm
		x.writing.Unlock()
		if !time.Now().Before(due) {
			_ = x.Refresh() // Stats reports the failure, and due backs off
			continue
		}
		if !time.Now().Before(checkpointDue) {
			x.checkpoint()
			continue
		}
		select {
		case <-time.After(time.Until(alarm)):
		case <-x.wake:
		case result := <-x.requests:
			result <- x.Refresh()
		case <-x.ctx.Done():
		}
	}
}

// Merge waits for a refresh if the base is a file that lacks changes, and so may have the ids of
// deleted relationships. Unlike Refresh, it may run during Close.
func (x *Index) Merge(ctx context.Context) error {
	x.writing.Lock()
	v := x.newest()
	outdated := v != nil && v.file.path != "" && v.view.DeltaBytes() > 0
	x.writing.Unlock()
	if !outdated {
		return nil
	}
	result := make(chan error, 1)
	select {
	case x.requests <- result:
	case <-x.ctx.Done():
		return x.ctx.Err()
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// releaseOldBases returns when it must be called again, or else alarm. The caller holds writing.
func (x *Index) releaseOldBases(alarm time.Time) time.Time {
	n := slices.IndexFunc(x.versions, func(v *version) bool { return v.file == x.newest().file })
	if at := x.schedule.refreshed.Add(oldBaseLinger); n > 0 && time.Now().Before(at) {
		return earliest(alarm, at)
	}
	x.trim(max(n, 0))
	return alarm
}

// backlog holds the changes that the base which is being written lacks.
type backlog struct {
	revisions [][]graph.Change
	bytes     int64 // including those that were taken
	cancel    context.CancelCauseFunc
}

func (b *backlog) add(n int, changes func() []graph.Change, maxBytes int64) {
	if b == nil {
		return
	}
	b.bytes += int64(n) * changeBytes
	if b.bytes > maxBytes {
		b.abort(errBacklog)
		return
	}
	all := changes()
	for i := range all {
		b.bytes += int64(len(all[i].Resource) + len(all[i].Subject) + len(all[i].Trait))
	}
	b.revisions = append(b.revisions, all)
}

func (b *backlog) abort(cause error) {
	if b != nil {
		b.revisions = nil
		b.cancel(cause)
	}
}

// Refresh writes a new base, by merging the delta or, without a graph, from the store. Writes
// wait only while the last of their changes are applied to it.
func (x *Index) Refresh() error { return x.refresh(nil) }

// refresh first tries to bring a stored file up to date, and takes over its reference.
func (x *Index) refresh(stored *file) error {
	x.refreshing.Lock()
	defer x.refreshing.Unlock()
	ctx, cancel := context.WithCancelCause(x.ctx)
	defer cancel(nil)
	began := time.Now()
	v, err := x.nextBase(ctx, cancel, stored)
	if err == nil {
		x.step("written")
		if err = x.install(ctx, v.file, v.view); err != nil {
			v.file.release()
			v.file.remove()
		} else {
			x.removeFilesExcept(v.file.path)
		}
	}

	x.writing.Lock()
	defer x.writing.Unlock()
	s := &x.schedule
	if err != nil {
		err = cmp.Or(context.Cause(ctx), err)
		if !errors.Is(err, errDeferred) {
			x.failures.Add(1)
		}
		x.setFailure(err)
		s.failed()
	} else if began.Sub(s.retry) > maxBackoff {
		s.backoff = 0
	}
	x.backlog = nil
	s.refreshed = time.Now()
	s.took = time.Since(began)
	x.wakeUp() // to retry, or to release the old base
	return err
}

func (x *Index) step(name string) {
	if x.config.Step != nil {
		x.config.Step(name)
	}
}

// nextBase returns a version of the head, and starts the backlog at the same revision.
func (x *Index) nextBase(ctx context.Context, cancel context.CancelCauseFunc, stored *file) (*version, error) {
	release := func() {}
	if stored != nil {
		release = sync.OnceFunc(stored.release)
	}
	defer release()
	x.writing.Lock()
	at := x.head
	from := x.newest()
	x.backlog = &backlog{cancel: cancel}
	if from != nil && from.from > at.Revision {
		from = nil
		x.drop(errDiverged)
	}
	if from != nil {
		from.file.retain()
		defer from.file.release()
	}
	x.prioritize()
	x.writing.Unlock()

	create := func(write func(graph.Output) error) (*version, error) {
		f, err := x.create(ctx, at, write)
		if err != nil {
			return nil, err
		}
		return &version{file: f, view: f.base.View()}, nil
	}
	if from != nil {
		x.merges.Add(1)
		return create(func(out graph.Output) error {
			return x.read(from.file, func() error { return from.view.Merge(out, at) })
		})
	}
	scan, done, err := x.config.Store.Scan(ctx, at.Revision)
	if err != nil {
		return nil, err
	}
	defer done()
	if stored != nil {
		if v := x.catchUp(ctx, stored, at.Revision, x.config.Budget/2); v != nil && v.from == at.Revision {
			stored.retain()
			return v, nil
		} else if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		release() // the build may need its disk space
		stored.remove()
	}
	x.builds.Add(1)
	memory := x.config.Budget / 4 // there is no delta, and the backlog may take half
	return create(func(out graph.Output) error { return graph.Build(out, at, scan, memory) })
}

// read runs a function that reads a base, and discards the base if it proves damaged.
func (x *Index) read(f *file, read func() error) (err error) {
	if fault := graph.Guard(func() { err = read() }); fault != nil || errors.Is(err, graph.ErrMismatch) {
		err = cmp.Or(fault, err)
		x.discard(f, err)
	}
	return err
}

// catchUpRounds is how often the backlog is applied while writes continue.
const catchUpRounds = 8

func (x *Index) install(ctx context.Context, f *file, view *graph.View) error {
	apply := func(revisions [][]graph.Change) error {
		return graph.Guard(func() {
			for _, changes := range revisions {
				view = view.Apply(changes)
			}
		})
	}
	for range catchUpRounds {
		x.writing.Lock()
		taken := x.backlog.revisions
		x.backlog.revisions = nil
		x.writing.Unlock()
		if err := apply(taken); err != nil {
			return err
		}
	}
	x.step("caught up")
	x.writing.Lock()
	defer x.writing.Unlock()
	if err := cmp.Or(ctx.Err(), apply(x.backlog.revisions)); err != nil {
		return err
	}
	x.replay.after = max(f.base.Stamp.Revision, f.start.Revision)
	x.replay.bytes = x.backlog.bytes
	x.schedule.missing = false
	x.usage.deferred = false
	x.backlog = nil
	x.schedule.retry = earliest(x.schedule.retry, time.Now())
	x.publish(&version{from: x.head.Revision, view: view, file: f})
	x.views.clear() // they would keep the old base and delta in memory
	x.setFailure(f.problem)
	return nil
}

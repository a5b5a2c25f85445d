package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/backup/objstore"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/store"
)

const (
	prefetch        = 16      // segments that are downloaded at once
	maxSegmentBytes = 2 << 30 // after decompression; above the largest transaction
)

// Restored describes the state that Restore has built.
type Restored struct {
	store.Point
	Header  Header    // of the full backup
	Until   time.Time // the revision was the newest at least until then
	Skipped []error   // damaged objects that others replaced

	Retention backup.Retention // from the last object that names one
}

// replay rebuilds a state in a scratch store.
type replay struct {
	Restored
	catalog *Catalog
	into    *store.Store
	key     backup.Key

	include store.Revision // all revisions up to this one are applied
	time    time.Time      // unless it is zero, so are the next ones up to this time
	next    store.Point    // the first revision after the target, once it is found
	written time.Time      // of the last segment that was read
}

// Restore builds the state at a target in a store from store.OpenScratch. It never settles for an
// earlier state: if the backup does not reach the target, it returns an *Error.
func (c *Catalog) Restore(ctx context.Context, into *store.Store, key backup.Key, t Target) (Restored, error) {
	include, err := c.resolve(t, time.Now())
	if err != nil {
		return Restored{}, err
	}
	r := &replay{catalog: c, into: into, key: key, include: include, time: t.Time}
	for i, full := range slices.Backward(c.fulls) {
		if full.Revision > include {
			continue
		}
		err = r.load(ctx, full)
		if wrongKey(err) && t.Time.IsZero() && full.Revision == include && i > 0 && c.fulls[i-1].Point == full.Point {
			continue // a change of the key stores the same revision again
		}
		if err == nil || fatal(ctx, err) {
			break
		}
		r.Skipped = append(r.Skipped, err)
	}
	if err == nil {
		err = r.advance(ctx)
	} else if !fatal(ctx, err) {
		err = &Error{Reason: fmt.Errorf("%w; no earlier point is restorable", errors.Join(r.Skipped...))}
	}
	if err == nil && t == (Target{}) && c.endFault != nil {
		err = &Error{c.endFault, r.Point}
	}
	r.Until = c.until(r.Point)
	return r.Restored, err
}

// ErrUnverified marks a result of Verify that is no fault: earlier revisions need another key.
var ErrUnverified = errors.New("not verified")

// Verify loads every full backup, and replays the segments up to the next. It returns the faults
// of the backup; err means that the verification could not be completed.
func (c *Catalog) Verify(ctx context.Context, into *store.Store, key backup.Key) (faults []error, err error) {
	if len(c.fulls) == 0 || c.endFault != nil {
		faults = append(faults, c.Incomplete())
	}
	for i, full := range c.fulls {
		r := &replay{catalog: c, into: into, key: key, include: c.end.Revision}
		if i+1 < len(c.fulls) {
			r.include = c.fulls[i+1].Revision
		}
		if i+1 < len(c.fulls) && r.include == c.end.Revision && c.marked < r.include {
			r.include = c.marked // the segments up to the newest full backup are still to come
		}
		err := r.load(ctx, full)
		if err == nil {
			err = r.advance(ctx)
		}
		if wrongKey(err) {
			if at := slices.IndexFunc(r.Skipped, wrongKey); at >= 0 {
				err = r.Skipped[at]
			}
			if i+1 < len(c.fulls) {
				err = fmt.Errorf("revisions %d to %d were %w: %w", max(full.Revision, r.Revision), c.fulls[i+1].Revision, ErrUnverified, err)
			}
			faults = append(faults, err)
			err = nil
		}
		if e, ok := errors.AsType[*Error](err); ok && e.Last.Revision > 0 && i+1 < len(c.fulls) {
			// The usual advice, to restore e.Last, would discard the later revisions.
			err = fmt.Errorf("%w; the backup is interrupted after %s and continues with the full backup of %s", e.Reason, describe(e.Last), describe(c.fulls[i+1].Point))
		}
		switch {
		case err == nil:
			faults = append(faults, slices.DeleteFunc(r.Skipped, wrongKey)...)
		case local(ctx, err):
			return nil, err
		default:
			faults = append(faults, err)
		}
	}
	return faults, nil
}

// local reports whether an error is one of this machine or of a transfer, not of the backup.
func local(ctx context.Context, err error) bool {
	_, storage := errors.AsType[*store.StorageError](err)
	_, full := errors.AsType[*store.DiskFullError](err)
	return storage || full || errors.Is(err, errTransfer) || ctx.Err() != nil
}

// fatal reports whether trying an older full backup is pointless.
func fatal(ctx context.Context, err error) bool { return wrongKey(err) || local(ctx, err) }

func wrongKey(err error) bool {
	_, ok := errors.AsType[*backup.KeyError](err)
	return ok
}

func (r *replay) path(o object) string { return path.Join(r.catalog.Timeline, o.name()) }

// fault names the object of an error.
func (r *replay) fault(ctx context.Context, o object, err error) error {
	if fatal(ctx, err) {
		return fmt.Errorf("%s: %w", r.path(o), err)
	}
	return fmt.Errorf("%s is damaged: %w", r.path(o), err)
}

var errTransfer = errors.New("the backup location could not be read")

// transfer remembers a read error, which must not be reported as damage.
type transfer struct {
	io.ReadCloser
	name string
	left int64 // of the listed size
	err  error
}

func (r *replay) open(ctx context.Context, o object) (*transfer, error) {
	file, err := r.catalog.in.Get(objstore.Patient(ctx), r.path(o))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errTransfer, err)
	}
	return &transfer{ReadCloser: file, name: r.path(o), left: o.bytes}, nil
}

func (t *transfer) Read(p []byte) (int, error) {
	n, err := t.ReadCloser.Read(p)
	t.left -= int64(n)
	if err == io.EOF && t.left > 0 {
		err = fmt.Errorf("the download of %s ended %d bytes early", t.name, t.left)
	}
	if err != nil && err != io.EOF {
		t.err = fmt.Errorf("%w: %w", errTransfer, err)
	}
	return n, cmp.Or(t.err, err)
}

func (r *replay) read(ctx context.Context, segment object) ([]byte, error) {
	in, err := r.open(ctx, segment)
	if err != nil {
		return nil, err
	}
	defer func() { _ = in.Close() }() // it was only read
	return io.ReadAll(in)
}

func (r *replay) load(ctx context.Context, full object) error {
	in, err := r.open(ctx, full)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }() // it was only read
	header, body, err := full.unpack(in, r.key)
	if err == nil {
		err = r.into.LoadImage(ctx, body)
	}
	if err == nil {
		_, err = io.Copy(io.Discard, body) // the checksum at the end also covers the header
	}
	if in.err != nil {
		return in.err
	}
	if err != nil {
		return r.fault(ctx, full, err)
	}
	r.Point = full.Point
	r.Header = header
	r.Retention = header.Retention
	return nil
}

func (r *replay) reached() bool {
	return r.next.Revision > 0 || (r.time.IsZero() && r.Revision >= r.include)
}

// advance applies segments up to the target.
func (r *replay) advance(ctx context.Context) error {
	var blocked error // by the segment that should come next
	for d := range r.downloads(ctx) {
		if d.err != nil {
			return d.err
		}
		if blocked = r.apply(d); blocked != nil {
			if blocked = r.fault(ctx, d.object, blocked); local(ctx, blocked) {
				return blocked
			}
			r.Skipped = append(r.Skipped, blocked)
		}
	}
	c := r.catalog
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case r.Revision == c.end.Revision && r.Point != c.end.Point:
		return &Error{Reason: fmt.Errorf("two copies of a cluster have written different states as revision %d; set --at to an earlier revision", r.Revision)}
	case !r.time.IsZero() && r.next.Revision > 0 && r.misdated():
		return &Error{Reason: fmt.Errorf("the time is ambiguous, because %s was dated by a clock that was ahead; set --at to a revision, such as %d", describe(r.next), r.Revision)}
	case r.reached(), !r.time.IsZero() && r.Revision >= r.include && !r.time.After(c.until(r.Point)):
		return nil
	case blocked != nil:
		return &Error{errors.Join(r.Skipped...), r.Point}
	case r.Revision < c.end.Revision:
		return &Error{errors.Join(append(r.Skipped, c.gapAfter(r.Revision))...), r.Point}
	}
	return &Error{fmt.Errorf("the target is after the end of the backup, which is complete up to %s", timeparse.Format(c.end.until())), r.Point}
}

// misdated reports whether the revision after the target was certainly written before its date.
func (r *replay) misdated() bool {
	earliest := r.next.Time().Add(-clockTolerance)
	return earliest.After(r.written) || earliest.After(time.Now())
}

// apply reads a segment to its checksum before it applies any of it.
func (r *replay) apply(d download) error {
	header, deltas, err := d.readers(r.key)
	if err != nil {
		return err
	}
	last, err := r.into.ReplayFrom(deltas[0], deltas[1], func(p store.Point) bool {
		if p.Revision > r.include && p.Time().After(r.time) {
			r.next = p
		}
		return r.next.Revision == 0
	})
	r.Point = cmp.Or(last, r.Point)
	r.written = header.Written
	r.Retention = cmp.Or(header.Retention, r.Retention)
	if err == nil && r.next.Revision == 0 && r.Point != d.Point {
		err = fmt.Errorf("it ends with revision %d", r.Revision)
	}
	return err
}

type download struct {
	object
	data []byte
	err  error
}

// readers verifies the checksum of a segment, and returns two readers of its deltas. A large
// segment is decompressed again for each, instead of being kept.
func (d download) readers(key backup.Key) (header Header, deltas [2]io.Reader, err error) {
	header, body, err := d.unpack(bytes.NewReader(d.data), key)
	if err != nil {
		return header, deltas, err
	}
	start, err := io.ReadAll(io.LimitReader(body, segmentBytes))
	if err != nil || len(start) < segmentBytes {
		return header, [2]io.Reader{bytes.NewReader(start), bytes.NewReader(start)}, err
	}
	_, err = io.Copy(io.Discard, io.LimitReader(body, maxSegmentBytes))
	for i := 0; i < len(deltas) && err == nil; i++ {
		_, body, err = d.unpack(bytes.NewReader(d.data), key)
		deltas[i] = io.LimitReader(body, maxSegmentBytes)
	}
	return header, deltas, err
}

// downloads yields each segment that continues the state as it is then, until the target is reached.
func (r *replay) downloads(ctx context.Context) iter.Seq[download] {
	continues := func(o object, rev store.Revision) bool { return o.from <= rev && rev < o.Revision }
	return func(yield func(download) bool) {
		segments := r.catalog.segments
		ready := map[int]*download{}
		for i, o := range segments {
			if r.reached() || ctx.Err() != nil {
				return
			}
			if !continues(o, r.Revision) {
				continue
			}
			if ready[i] == nil {
				clear(ready)
				var all sync.WaitGroup
				for j := i; j < min(i+prefetch, len(segments)); j++ {
					d := &download{object: segments[j]}
					ready[j] = d
					all.Go(func() { d.data, d.err = r.read(ctx, d.object) })
				}
				all.Wait()
			}
			if !yield(*ready[i]) {
				return
			}
		}
	}
}

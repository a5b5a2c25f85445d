package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"path"
	"sync"
	"time"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

const (
	segmentBytes = 4 << 20 // before compression; one revision is never split
	confirmTime  = time.Second
	holdTime     = time.Minute
)

// tail is the state of the goroutine that ships segments.
type tail struct {
	written, attempted []byte // this member's marker; a failed write may have taken effect
	marked             time.Time
	markedAt           store.Point
	release            func() // ends the hold on unshipped revisions; may be nil

	surveyed time.Time
	seen     map[uint32]bool // checksums of the markers at the last survey
}

// confirm reports whether this member has everything that the cluster had acknowledged.
func (s *Shipper) confirm(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, confirmTime)
	defer cancel()
	sn, err := s.replica.AnyClock().Snapshot(ctx, replica.Consistency{Mode: replica.FullyConsistent})
	if err == nil {
		sn.Close()
	}
	return err == nil
}

// ship ships all revisions up to the head. With force, it writes the marker even if nothing is new.
func (s *Shipper) ship(ctx context.Context, force bool) error {
	source, err := s.source()
	if err != nil || s.replica.Timeline().Cluster == 0 || s.replica.Head() == 0 {
		return err
	}
	idle := s.chain != nil && s.tail.markedAt.Revision == s.replica.Head()
	if idle && !force && time.Since(s.tail.marked) < heartbeatIntervals*s.Interval {
		return nil
	}
	if err := s.ensureChain(ctx, source); err != nil || s.chain == nil {
		return err
	}
	began, now := time.Now(), s.Now()
	confirmed := s.confirm(ctx)
	for head := s.replica.Head(); ; {
		if err := s.shipSegment(ctx, source); err != nil {
			return err
		}
		m := marker{Point: s.chain.end, Node: s.node, Leader: s.replica.Leading(), Members: s.replica.MemberNames()}
		if m.Revision >= head && confirmed {
			m.Confirmed = now.UnixMilli()
		}
		if err := s.mark(ctx, m, began); err != nil || m.Revision >= head {
			return err
		}
	}
}

// ensureChain looks for the place to continue, unless this member's marker is as it left it.
func (s *Shipper) ensureChain(ctx context.Context, source store.Shipping) error {
	if s.chain != nil && s.owns(s.chain.timeline) {
		found, err := readAll(ctx, s.To, markerName(s.chain.timeline, s.node))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if bytes.Equal(found, s.tail.written) || bytes.Equal(found, s.tail.attempted) {
			s.tail.written = found
			return nil
		}
	}
	s.update(func() { s.chain = nil })
	return s.resume(ctx, source)
}

// startChain continues after a point, or after the head if that is the zero value.
func (s *Shipper) startChain(source store.Shipping, timeline string, after store.Point) (err error) {
	if after.Revision == 0 {
		if after, err = source.Point(s.replica.Head()); err != nil {
			return err
		}
	}
	s.update(func() { s.chain = &chain{timeline: timeline, end: after} })
	s.requestAudit()
	return nil
}

func (s *Shipper) shipSegment(ctx context.Context, source store.Shipping) error {
	c := s.chain
	last, err := source.DeltasEnd(c.end, segmentBytes)
	if err == nil && last != c.end {
		o := object{Point: last, dir: changesDir, from: c.end.Revision, ending: endingFor(s.Key)}
		header := s.header(o)
		err = s.stream(ctx, path.Join(c.timeline, o.name()), func(w io.Writer) error {
			return pack(w, s.Key, header, func(w io.Writer) error { return source.WriteDeltas(w, c.end, last) })
		})
	}
	if _, ok := errors.AsType[*store.ExpiredRevisionError](err); ok {
		s.Logger.Warn("continuous backup has a gap, because unshipped revisions are older than --retention; taking a full backup", "after_revision", c.end.Revision)
		return s.startChain(source, c.timeline, store.Point{})
	}
	if err != nil {
		return err
	}
	s.update(func() { c.end = last })
	s.hold(ctx, source, last.Revision)
	return nil
}

// hold protects unshipped revisions from a short retention. It expires, so that an unreachable
// location cannot fill the disk.
func (s *Shipper) hold(ctx context.Context, source store.Shipping, rev store.Revision) {
	release, err := source.Hold(rev)
	if err != nil {
		return // the next segment reports it
	}
	if s.tail.release != nil {
		s.tail.release()
	}
	ctx, s.tail.release = context.WithTimeout(ctx, holdTime+heartbeatIntervals*s.Interval)
	context.AfterFunc(ctx, release)
}

func (s *Shipper) mark(ctx context.Context, m marker, began time.Time) (err error) {
	if m.Confirmed == 0 && m.Point == s.tail.markedAt {
		return nil // it would only erase the last confirmation
	}
	m.Checksum = m.sum()
	if s.tail.attempted, err = json.Marshal(m); err != nil {
		return err
	}
	if err := s.put(ctx, markerName(s.chain.timeline, s.node), s.tail.attempted); err != nil {
		return err
	}
	s.tail.written = s.tail.attempted
	s.tail.marked = began
	s.tail.markedAt = m.Point
	s.update(func() {
		s.status.LastChanges = s.Now()
		if m.Confirmed != 0 && s.chain.restorable {
			s.safe = began
		}
	})
	return nil
}

func (s *Shipper) put(ctx context.Context, name string, data []byte) error {
	return s.To.Put(ctx, name, bytes.NewReader(data))
}

// stream uploads an object while write produces it.
func (s *Shipper) stream(ctx context.Context, name string, write func(io.Writer) error) error {
	in, out := io.Pipe()
	defer context.AfterFunc(ctx, func() { _ = in.Close() })() // releases write's snapshot if Put hangs
	var writing sync.WaitGroup
	writing.Go(func() { _ = out.CloseWithError(write(out)) })
	err := s.To.Put(ctx, name, in)
	_ = in.Close() // it never fails
	writing.Wait()
	return err
}

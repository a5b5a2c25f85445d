package archive

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/backup/objstore"
	"github.com/pemba-authz/pemba/internal/store"
)

const (
	// A full backup is taken early when the segments after the last one are larger than it and
	// than replayBytes. That bounds the time of a restore.
	replayBytes = 64 << 20

	clockTolerance = time.Minute

	// An audit lists only new segments. To notice deletions, it lists all of them while they are
	// few, and then a fixed number of times between full backups, which keeps the cost linear.
	fewSegments    = 64
	completeAudits = 8
)

// audited is what is known about the segments after a full backup.
type audited struct {
	chain    *chain
	base     string
	began    time.Time
	end      store.Point
	gap      bool
	segments int
	bytes    int64
}

// maintain takes a full backup if one is needed, and only then prunes.
func (s *Shipper) maintain(ctx context.Context) error {
	c, now := s.current()
	if c == nil {
		return nil
	}
	if s.audited.chain != c {
		s.audited = audited{chain: c}
	}
	base, replay, err := s.baseOf(ctx, now)
	if err != nil {
		return err
	}
	s.noteBase(c, base)
	if base != nil && s.Now().Sub(base.taken) < s.FullEvery && replay < max(base.bytes, replayBytes) {
		return nil
	}
	began := time.Now()
	full, err := s.takeFull(ctx, now.timeline)
	if err != nil {
		return fmt.Errorf("taking a full backup: %w", err)
	}
	s.noteBase(c, &full)
	s.Logger.Info("full backup", "history", now.timeline, "revision", full.Revision, "bytes", full.bytes, "took", time.Since(began).Round(time.Millisecond).String())
	if err := s.prune(ctx, now.timeline, full); err != nil {
		return fmt.Errorf("removing old backups: %w", err)
	}
	return nil
}

func (s *Shipper) noteBase(c *chain, base *object) {
	s.update(func() {
		c.restorable = base != nil
		if c.restorable {
			s.status.LastFull = base.taken
		}
	})
}

// baseOf returns the newest full backup and the size of the segments after it, or nil if they do
// not reach the end of the chain with the current key.
func (s *Shipper) baseOf(ctx context.Context, c chain) (base *object, replay int64, err error) {
	ending := endingFor(s.Key)
	latest := s.Now().Add(clockTolerance)
	unusable := func(o object) bool { return o.ending != ending || o.bytes == 0 || o.taken.After(latest) }
	fulls, err := listObjects(ctx, s.To, c.timeline, fullDir, 0)
	fulls = slices.DeleteFunc(fulls, unusable)
	if err != nil || len(fulls) == 0 {
		return nil, 0, err
	}
	base = &fulls[len(fulls)-1]
	a := &s.audited
	if a.base != base.name() || a.segments < fewSegments || s.Now().Sub(a.began).Abs() >= s.FullEvery/completeAudits {
		*a = audited{chain: a.chain, base: base.name(), began: s.Now(), end: base.Point}
	}
	if a.gap {
		return nil, 0, nil
	}
	segments, err := listObjects(ctx, s.To, c.timeline, changesDir, a.end.Revision)
	if err != nil {
		return nil, 0, err
	}
	a.segments += len(segments)
	segments = slices.DeleteFunc(segments, unusable)
	a.end = reach(a.end, segments)
	a.gap = a.end.Revision < c.end.Revision
	if a.gap {
		return nil, 0, nil
	}
	for _, o := range segments {
		if o.Revision <= a.end.Revision {
			a.bytes += o.bytes
		}
	}
	return base, a.bytes, nil
}

// takeFull streams a full backup to the location, and reads it back.
func (s *Shipper) takeFull(ctx context.Context, timeline string) (object, error) {
	source, err := s.source()
	if err != nil {
		return object{}, err
	}
	image, err := source.Image(ctx)
	if err != nil {
		return object{}, err
	}
	o := object{Point: image.Point, dir: fullDir, taken: s.Now(), ending: endingFor(s.Key)}
	name := path.Join(timeline, o.name())
	header := s.header(o)
	sum := sha256.New()
	err = s.stream(ctx, name, func(w io.Writer) error {
		defer image.Close()
		return pack(io.MultiWriter(w, sum), s.Key, header, func(w io.Writer) error { return image.Write(ctx, w) })
	})
	if err == nil {
		o.bytes, err = s.readBack(ctx, name, sum.Sum(nil))
	}
	return o, err
}

func (s *Shipper) readBack(ctx context.Context, name string, want []byte) (int64, error) {
	r, err := s.To.Get(ctx, name)
	if err != nil {
		return 0, err
	}
	sum := sha256.New()
	n, err := io.Copy(sum, r)
	if err = errors.Join(err, r.Close()); err == nil && !bytes.Equal(sum.Sum(nil), want) {
		err = errors.Join(fmt.Errorf("%s differs from what was written", name), s.To.Remove(ctx, name))
	}
	return n, err
}

// prune removes what is not needed to restore to any time within the retention. It keeps as many
// full backups as the retention takes on schedule, so a clock that jumps ahead expires at most
// one of those early.
func (s *Shipper) prune(ctx context.Context, timeline string, verified object) error {
	fulls, err := listObjects(ctx, s.To, timeline, fullDir, 0)
	if err != nil || len(fulls) == 0 {
		return err
	}
	keep := int((s.Retention-1)/s.FullEvery) + 2
	now := s.Now()
	oldest := fulls[0]
	for _, o := range fulls[:max(len(fulls)-keep+1, 0)] {
		if o.taken.After(now.Add(clockTolerance)) {
			continue // a wrong date must not stop pruning
		}
		if o.name() > verified.name() || s.replica.ConfirmedTime(now).Sub(o.taken) < s.Retention {
			break
		}
		oldest = o
	}
	// Full backups go first, so that an interruption leaves no gap.
	if err := s.removeBefore(ctx, timeline, fullDir, path.Base(oldest.name()), verified); err != nil {
		return err
	}
	return s.removeBefore(ctx, timeline, changesDir, fmt.Sprintf("%020d", oldest.Revision+1), verified)
}

// removeBefore removes the objects that sort before a name, and unfinished files that are a
// period older than the verified backup.
func (s *Shipper) removeBefore(ctx context.Context, timeline, dir, first string, verified object) error {
	entries, err := s.To.List(ctx, path.Join(timeline, dir), "")
	for _, e := range entries {
		name, _, unfinished := strings.Cut(e.Name, objstore.Unfinished)
		o, ours := parseObject(dir, name)
		abandoned := unfinished && verified.Time().Sub(o.Time()) > s.FullEvery
		if err == nil && ours && (name < first || abandoned) {
			err = cmp.Or(ctx.Err(), s.To.Remove(ctx, path.Join(timeline, dir, e.Name)))
		}
	}
	return err
}

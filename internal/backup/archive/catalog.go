package archive

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/backup/objstore"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/store"
)

var timelineName = regexp.MustCompile(`^[0-9a-f]{16}-[0-9]+-[0-9a-f]{16}(-[0-9a-f]{8})?$`)

// Timelines returns the names of the histories in a location.
func Timelines(ctx context.Context, in objstore.Store) (names []string, err error) {
	entries, err := in.List(ctx, "", "")
	for _, e := range entries {
		if timelineName.MatchString(e.Name) {
			names = append(names, e.Name)
		}
	}
	return names, err
}

// Catalog is what a location has of one timeline.
type Catalog struct {
	Timeline string
	Members  []string // names; 0.3.0 recorded none

	in              objstore.Store
	fulls, segments []object
	marked          store.Revision // by the furthest marker
	end             marker         // the newest revision that is known to have existed
	endFault        error          // why there may have been a newer one
}

// ReadCatalog lists a timeline. It needs no key.
func ReadCatalog(ctx context.Context, in objstore.Store, timeline string) (*Catalog, error) {
	// Markers come first: what they name is then complete, even while a member ships.
	markers, damaged, err := readMarkers(ctx, in, timeline)
	if err != nil {
		return nil, err
	}
	c := &Catalog{Timeline: timeline, Members: memberNames(markers), in: in, end: furthest(markers...)}
	c.marked = c.end.Revision
	if len(damaged) > 0 {
		c.endFault = fmt.Errorf("%s is damaged, so the end of the backup is unknown", damaged[0])
	} else if len(markers) == 0 {
		c.endFault = fmt.Errorf("%s/%s is missing or empty, so the end of the backup is unknown", timeline, membersDir)
	}
	if c.fulls, err = listObjects(ctx, in, timeline, fullDir, 0); err != nil {
		return nil, err
	}
	if c.segments, err = listObjects(ctx, in, timeline, changesDir, 0); err != nil {
		return nil, err
	}
	for _, o := range slices.Concat(c.fulls, c.segments) {
		c.end = furthest(c.end, marker{Point: o.Point})
	}
	return c, nil
}

// NewestEpoch returns the highest epoch that the location has of the catalog's cluster.
func (c *Catalog) NewestEpoch(ctx context.Context) (newest uint64, err error) {
	names, err := Timelines(ctx, c.in)
	for _, name := range names {
		parts := strings.Split(name, "-")
		if epoch, bad := strconv.ParseUint(parts[1], 10, 63); bad == nil && strings.HasPrefix(c.Timeline, parts[0]) {
			newest = max(newest, epoch)
		}
	}
	return newest, err
}

// reach returns how far sorted segments lead from a point without a gap.
func reach(from store.Point, segments []object) store.Point {
	for _, o := range segments {
		if o.from <= from.Revision && o.Revision > from.Revision {
			from = o.Point
		}
	}
	return from
}

// Range is a series of revisions without a gap.
type Range struct {
	First, Last store.Point
	Until       time.Time // Last was the newest revision at least until then
	FullBackups int
	Bytes       int64 // of its full backups and segments
}

// Ranges returns what can be restored if no object is damaged, oldest first.
func (c *Catalog) Ranges() (all []Range) {
	for _, full := range c.fulls {
		if n := len(all); n > 0 && full.Revision <= all[n-1].Last.Revision {
			all[n-1].FullBackups++
			all[n-1].Bytes += full.bytes
			continue
		}
		last := reach(full.Point, c.segments)
		r := Range{full.Point, last, c.until(last), 1, full.bytes}
		for _, o := range c.segments {
			if full.Revision < o.Revision && o.Revision <= last.Revision {
				r.Bytes += o.bytes
			}
		}
		all = append(all, r)
	}
	return all
}

func (c *Catalog) until(p store.Point) time.Time {
	if p == c.end.Point {
		return c.end.until()
	}
	return p.Time()
}

// Incomplete returns an error if the ranges are not known to reach the end of the timeline.
func (c *Catalog) Incomplete() error {
	if len(c.fulls) == 0 {
		return &Error{Reason: fmt.Errorf("history %s has no full backup", c.Timeline)}
	}
	last := reach(c.fulls[len(c.fulls)-1].Point, c.segments)
	switch {
	case last.Revision < c.end.Revision:
		return &Error{c.gapAfter(last.Revision), last}
	case c.endFault != nil:
		return &Error{c.endFault, last}
	}
	return nil
}

// gapEnd returns the last revision of a gap that follows rev.
func (c *Catalog) gapEnd(rev store.Revision) store.Revision {
	next := c.end.Revision
	for _, o := range c.segments {
		if o.from > rev {
			next = min(next, o.from)
		}
	}
	return next
}

func (c *Catalog) gapAfter(rev store.Revision) error {
	return fmt.Errorf("the backup has a gap: revisions %d to %d are missing", rev+1, c.gapEnd(rev))
}

// Error reports that a target cannot be restored.
type Error struct {
	Reason error
	Last   store.Point // the last restorable point before the target; zero if there is none
}

func (e *Error) Error() string {
	if e.Last.Revision == 0 {
		return e.Reason.Error()
	}
	return fmt.Sprintf("%v; the last restorable point is %s: restore it with --at %d", e.Reason, describe(e.Last), e.Last.Revision)
}

func (e *Error) Unwrap() error { return e.Reason }

func describe(p store.Point) string {
	return fmt.Sprintf("revision %d (%s)", p.Revision, timeparse.Format(p.Time()))
}

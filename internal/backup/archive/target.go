package archive

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/store"
)

// Target is a revision or a time to restore. The zero value is the end of the backup.
type Target struct {
	Revision store.Revision
	Time     time.Time
}

// ParseTarget parses a revision, a time with a zone, or a duration before now.
func ParseTarget(text string, now time.Time) (Target, error) {
	m, err := timeparse.Parse(text)
	if err == nil && m.Revision > 0 && m.Revision <= math.MaxInt64 {
		return Target{Revision: store.Revision(m.Revision)}, nil
	}
	// A date alone is too coarse: a restore discards everything after it.
	if at, ok := m.At(now); ok && (m.Ago > 0 || strings.Contains(text, ":")) {
		return Target{Time: at}, nil
	}
	return Target{}, errors.New("expected a revision number (4711), a time with its zone (2026-03-01T14:30:00Z) or a duration before now (20m)")
}

// resolve returns a revision that the target includes. For a time, some later revisions may
// belong to it too: names give only the time of a segment's last one.
func (c *Catalog) resolve(t Target, now time.Time) (rev store.Revision, err error) {
	switch {
	case len(c.fulls) == 0:
		return 0, c.Incomplete()
	case t.Revision > 0:
		rev = t.Revision
	case t.Time.IsZero():
		rev = c.end.Revision
	default:
		if rev, err = c.revisionAt(t.Time, now); err != nil {
			return 0, err
		}
	}
	if first := c.fulls[0].Point; rev < first.Revision {
		return 0, &Error{Reason: fmt.Errorf("the target is before the start of the backup; the first restorable point is %s", describe(first))}
	}
	return rev, nil
}

func (c *Catalog) revisionAt(at, now time.Time) (store.Revision, error) {
	all := slices.Concat(c.fulls, c.segments)
	var last store.Point
	for _, o := range all {
		if !o.Time().After(at) && o.Revision > last.Revision {
			last = o.Point
		}
	}
	for _, o := range all {
		// A date that is still in the future is clearly the wrong one of the two.
		if o.Revision < last.Revision && o.Time().After(at) && !o.Time().After(now) {
			return 0, &Error{Reason: fmt.Errorf("the time is ambiguous, because a clock was set back between %s and %s; set --at to a revision", describe(o.Point), describe(last))}
		}
	}
	return last.Revision, nil
}

package store

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
)

// TimeRangeError refuses a time that is before the retained history, or in the future.
type TimeRangeError struct {
	Time  time.Time
	Limit time.Time // the earliest or latest available time; zero if nothing was written yet
}

func (e *TimeRangeError) Error() string {
	at, limit := timeparse.Format(e.Time), timeparse.Format(e.Limit)
	switch {
	case e.Limit.IsZero():
		return fmt.Sprintf("there is no revision at %s: nothing has been written yet", at)
	case e.Time.After(e.Limit):
		return fmt.Sprintf("%s is in the future; the server's time is %s", at, limit)
	}
	return fmt.Sprintf("%s is before the retained history; the earliest available time is %s", at, limit)
}

// RevisionAt returns the last revision, up to the snapshot's, that was written at or before
// a time. If none is retained, the error is a *TimeRangeError.
func (sn *Snapshot) RevisionAt(ctx context.Context, at time.Time) (Revision, error) {
	latest, err := sn.Time()
	if err != nil {
		return 0, err
	}
	var found Revision
	var earliest time.Time
	for low, high := max(sn.db.readers.oldest(), 1), sn.rev; low <= high; {
		middle := low + (high-low)/2
		h, err := sn.firstDated(ctx, middle, high, latest)
		switch {
		case err != nil:
			return 0, err
		case h.Revision == 0:
			high = middle - 1
		case h.Time.After(at):
			earliest = h.Time
			high = middle - 1
		default:
			found = h.Revision
			low = h.Revision + 1
		}
	}
	if found == 0 {
		return 0, &TimeRangeError{Time: at, Limit: earliest}
	}
	return found, nil
}

// firstDated returns the first record in [from, to] that is not dated after latest, or the
// zero value. Later dates come from a clock that has since been set back, and would mislead
// a binary search.
func (sn *Snapshot) firstDated(ctx context.Context, from, to Revision, latest time.Time) (first RecordHead, err error) {
	var fault error
	err = sn.view.revisions(tableChanges, from-1, to, func(rev Revision) bool {
		h, ok, err := sn.RecordHead(rev)
		if ok && !h.Time.After(latest) {
			first = h
		}
		fault = cmp.Or(err, ctx.Err())
		return fault == nil && first.Revision == 0
	})
	return first, cmp.Or(err, fault)
}

// LastWrite returns the record of the revision that last changed a stored relationship; ok
// is false if the relationship is absent, or that revision is no longer retained. If the record
// is Restored, its Time is the one that a tuple stores, and zero for any other relationship.
func (sn *Snapshot) LastWrite(r engine.Relationship) (h RecordHead, ok bool, err error) {
	if err := sn.usable(); err != nil {
		return h, false, err
	}
	found, ok, err := sn.view.get(forwardKey(nil, &r))
	if err != nil || !ok {
		return h, false, err
	}
	floor := sn.db.readers.oldest()
	h, ok, err = sn.RecordHead(max(found.version, floor))
	switch {
	case h.Restored(): // so is whatever is older, because a restore begins with an empty store
		h.Time = writtenAt(found.value)
	case found.version <= floor: // a dump puts all relationships at the floor, whose author did not write them
		return RecordHead{}, false, err
	}
	return h, ok, err
}

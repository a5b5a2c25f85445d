package store

import (
	"context"
	"strings"
	"time"
)

// RecordHead is the record of a revision without its changes.
type RecordHead struct {
	Revision Revision
	Time     time.Time
	Actor    string
	Metadata map[string]any
	Schema   bool // the schema was replaced
	Expiry   bool // the changes only remove expired relationships
}

// RestoreActor begins the actor of every transaction of a restore. It is worded for people, because
// each listing of the history shows it.
const RestoreActor = "restored from a backup"

// RestoredBy returns the actor for a restore by a caller, who is "" without authentication.
func RestoredBy(caller string) string {
	if caller == "" {
		return RestoreActor
	}
	return RestoreActor + " by " + caller
}

// Restored reports whether a restore wrote the revision.
func (h RecordHead) Restored() bool { return strings.HasPrefix(h.Actor, RestoreActor) }

// RecordHead returns the head of a revision's record; ok is false if there is no
// such revision, or its record is no longer kept. It is fast however much the
// revision changed.
func (sn *Snapshot) RecordHead(rev Revision) (h RecordHead, ok bool, err error) {
	r, err := sn.OpenRecord(context.Background(), rev, nil)
	if err != nil || r == nil {
		return RecordHead{}, false, err
	}
	h = (RecordHead{rev, r.Time, r.Actor, r.Metadata(), r.Schema, r.Expiry})
	if r.err != nil {
		return RecordHead{}, false, &StorageError{Op: "reading", Err: r.err}
	}
	return h, true, nil
}

// Retained returns the floor, after which the history is complete, and the time of
// the first revision from there on; the zero time if there is none.
func (sn *Snapshot) Retained() (Revision, time.Time, error) {
	if err := sn.usable(); err != nil {
		return 0, time.Time{}, err
	}
	floor := sn.db.readers.oldest()
	at, err := sn.view.timeAfter(max(floor, 1)-1, sn.rev)
	return floor, at, err
}

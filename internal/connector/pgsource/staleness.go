package pgsource

import (
	"context"
	"time"
)

// setLimit stores the staleness limit. For a source that has begun no round and had no limit, the lag
// starts again, so that the time since setup does not count. The limit is stored in the same write, so
// a connector that restarts gains nothing.
func (f *Follower) setLimit(ctx context.Context) error {
	if f.MaxStaleness == nil || *f.MaxStaleness == f.doc.MaxStaleness {
		return nil
	}
	doc := f.doc
	if doc.MaxStaleness == 0 && doc.Begun == 0 {
		doc.Created = time.Now().UTC()
	}
	doc.MaxStaleness = *f.MaxStaleness
	return f.write(ctx, doc, nil, nil)
}

// warnOfLimit says if the limit fails checks now, or will unless a first round is quick enough.
func (f *Follower) warnOfLimit() {
	limit := f.doc.MaxStaleness
	lag := f.doc.Lag(time.Now())
	switch {
	case limit == 0:
	case lag >= limit:
		f.Reporter.Note("warning: the lag of %v exceeds --max-staleness %v, so checks that depend on %s fail until a round completes",
			lag.Round(time.Second), limit, f.Name)
	case f.doc.Done == 0:
		f.Reporter.Note("warning: under --max-staleness %v, checks that depend on %s fail unless its first round completes within %v",
			limit, f.Name, (limit - lag).Round(time.Second))
	}
}

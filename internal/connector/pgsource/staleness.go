package pgsource

import (
	"context"
	"errors"
	"time"

	"github.com/pemba-authz/pemba/internal/protocol/staleness"
)

// setLimit stores the staleness limit. For a source that has begun no round and had no limit, the lag
// starts again, so that the time since setup does not count. The limit is stored in the same write, so
// a connector that restarts gains nothing.
func (s *Source) setLimit(ctx context.Context, chosen *time.Duration) error {
	limit := s.doc.Limit().With(chosen)
	if limit == s.doc.Limit() {
		return nil
	}
	doc := s.doc
	if doc.MaxStaleness == 0 && doc.Begun == 0 {
		doc.Created = time.Now().UTC()
	}
	doc.SetLimit(limit)
	return s.write(ctx, doc, nil, nil)
}

// ChooseLimit stores a staleness limit, or none with 0. It needs no database.
func (s *Source) ChooseLimit(ctx context.Context, limit time.Duration) error {
	return s.amend(ctx, func() error {
		if s.version == 0 {
			return s.errUnknown()
		}
		return s.setLimit(ctx, &limit)
	})
}

// presetLimit stores a chosen limit although the database is down, because an operator needs to
// change it most then. It does so once, so that standbys do not compete. A connector that the
// database refuses must not call it.
func (f *Follower) presetLimit(ctx context.Context) error {
	if f.MaxStaleness == nil || f.preset {
		return nil
	}
	err := f.ChooseLimit(ctx, *f.MaxStaleness)
	if errors.Is(err, errUnknownSource) { // the session claims it, and sets the limit then
		err = nil
	}
	f.preset = err == nil
	return err
}

// setDefaultLimit follows a complete round. A single run drops the default, which would expire
// before the next of a nightly job.
func (f *Follower) setDefaultLimit(ctx context.Context) error {
	limit := f.doc.Limit().OrDefault(f.doc.Lag(time.Now()))
	if f.Once && !limit.Chosen() {
		limit = staleness.Limit{}
	}
	if limit == f.doc.Limit() {
		return nil
	}
	doc := f.doc
	doc.SetLimit(limit)
	return f.write(ctx, doc, nil, nil)
}

// confirmEvery bounds how often a revoker writes only to record its progress.
const confirmEvery = 15 * time.Second

// confirm records until when the revocations of every rule are applied, so that a slow or blocked
// round does not exceed the limit. A chosen limit still applies to a source that is not loaded.
func (v *revoker) confirm(ctx context.Context) {
	if v.doc.MaxStaleness == 0 || (v.doc.Done == 0 && v.doc.Limit().Chosen()) {
		return
	}
	var oldest time.Time
	for _, g := range v.doc.Owns {
		c := v.cursors[g]
		if c == nil || c.appliedAt.IsZero() {
			return
		}
		if oldest.IsZero() || c.appliedAt.Before(oldest) {
			oldest = c.appliedAt
		}
	}
	if oldest.Sub(v.doc.RevokedAsOf()) < min(v.doc.MaxStaleness/4, confirmEvery) {
		return
	}
	doc := v.doc
	doc.Revoked = oldest
	// It is not canceled, because an unknown outcome would fail the slow round. The next pass repeats a failure.
	if v.write(context.WithoutCancel(ctx), doc, nil, nil) == nil {
		v.wrote = max(v.wrote, wroteProgress)
	}
}

// warnOfLimit says if the limit fails checks now, or will unless a first round is quick enough.
func (f *Follower) warnOfLimit() {
	limit := f.doc.MaxStaleness
	lag := time.Since(f.doc.RevokedAsOf())
	switch {
	case limit == 0:
	case lag >= limit:
		f.Reporter.Note("warning: the lag of %v exceeds --max-staleness %v, so checks that depend on %s fail until a round completes",
			lag.Round(time.Second), limit, f.Name)
	case f.doc.Done == 0 && f.doc.Limit().Chosen():
		f.Reporter.Note("warning: under --max-staleness %v, checks that depend on %s fail unless its first round completes within %v",
			limit, f.Name, (limit - lag).Round(time.Second))
	}
}

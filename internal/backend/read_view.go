package backend

import (
	"context"
	"errors"
	"iter"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// ReadView is the data that one request reads: a snapshot, and an engine that
// answers from it. It must be closed.
type ReadView struct {
	Snap   *replica.Snapshot
	Engine engine.Engine
	Store  *openfga.State // nil for the main schema

	Contextual *Contextual // see AddContextual; usually nil

	ClockFault error // why Engine.Now must not decide an expiration; usually nil

	suspended error // why no permission may be evaluated; usually nil
}

// Close releases the snapshot.
func (a *ReadView) Close() { a.Snap.Close() }

// alsoRefuse adds a condition to Engine.Refuse.
func (a *ReadView) alsoRefuse(refuse func(*schema.Relation) error) {
	next := a.Engine.Refuse
	a.Engine.Refuse = func(r *schema.Relation) error {
		if err := refuse(r); err != nil || next == nil {
			return err
		}
		return next(r)
	}
}

// Token returns the token of the snapshot.
func (a *ReadView) Token() *v1.ZedToken { return apiconv.FromToken(a.Snap.Token()) }

// Under returns an engine that uses the relationships with another schema and its renames.
// The overlay keeps results for a discarded schema out of the result cache.
func (a *ReadView) Under(next *schema.Schema, renames []store.Move) engine.Engine {
	e := a.Engine
	e.Schema = next
	e.Reader = engine.Overlay(a.Snap, nil)
	if len(renames) > 0 {
		renamings := make([]engine.Renaming, len(renames))
		for i, m := range renames {
			renamings[i] = engine.Renaming(m)
		}
		e.Reader = engine.Renamed(a.Snap, renamings, e.Now)
	}
	return e
}

// NewReadView returns a view with the requested consistency. caveatContext can be
// nil.
func (s *Backend) NewReadView(ctx context.Context, consistency *v1.Consistency, caveatContext *structpb.Struct) (*ReadView, error) {
	values, err := apiconv.ToContext(caveatContext, s.Limits.Context)
	if err != nil {
		return nil, err
	}
	snap, err := s.Snapshot(ctx, consistency)
	if err != nil {
		return nil, err
	}
	now, err := s.expiryTime(snap, consistency)
	if err != nil {
		snap.Close()
		return nil, err
	}
	return s.viewForCall(ctx, snap, now, values)
}

// viewForCall is ViewOfSnapshot, unless the call would evaluate permissions on an incomplete import.
func (s *Backend) viewForCall(ctx context.Context, snap *replica.Snapshot, now time.Time, values map[string]any) (*ReadView, error) {
	a, err := s.ViewOfSnapshot(snap, now, values)
	if err != nil {
		return nil, err
	}
	if a.suspended != nil && s.Access.Evaluates(ctx) {
		a.Close()
		return nil, a.suspended
	}
	restrictCopies(ctx, a)
	return a, nil
}

// expiryTime returns the time at which a read evaluates expirations: now, unless it asks
// for the exact state at an earlier time.
func (s *Backend) expiryTime(snap *replica.Snapshot, consistency *v1.Consistency) (time.Time, error) {
	now := s.Now()
	at, ok := replica.TokenTime(consistency.GetAtExactSnapshot().GetToken())
	if !ok || at.After(now) {
		return now, nil
	}
	written, err := snap.Time()
	if at.Before(written) { // no server issues such a token
		return now, &replica.TokenError{Fault: replica.TokenGarbage}
	}
	return at, err
}

// undated replaces a disputed time in cursors, because another member may serve the next page.
var undated = time.Unix(0, 0)

// ResumeReadView is NewReadView for a read that can have a cursor. With a
// cursor, the revision and the time come from the cursor, and consistency is
// ignored. ResumeReadView also returns the cursors for the request and the place
// after which to continue ("" for the start).
func (s *Backend) ResumeReadView(ctx context.Context, r apiconv.PagedRequest, consistency *v1.Consistency, cursor *v1.Cursor, caveatContext *structpb.Struct) (*ReadView, *apiconv.Cursors, string, error) {
	if cursor == nil {
		a, err := s.NewReadView(ctx, consistency, caveatContext)
		if err != nil {
			return nil, nil, "", err
		}
		at := a.Engine.Now
		if a.ClockFault != nil {
			at = undated
		}
		cursors := apiconv.NewCursors(r, at, a.Snap.Token())
		cursors.Sign(a.Snap.Sign)
		return a, cursors, "", nil
	}
	values, err := apiconv.ToContext(caveatContext, s.Limits.Context)
	if err != nil {
		return nil, nil, "", err
	}
	c, after, err := apiconv.ParseCursor(r, cursor.Token)
	if err != nil {
		return nil, nil, "", err
	}
	if _, err := s.Replica.ParseToken(c.Token); err != nil { // Snapshot also takes the tokens of sources
		return nil, nil, "", err
	}
	// This waits for the revision, because the previous page may have come from another member.
	exact := &v1.Consistency_AtExactSnapshot{AtExactSnapshot: apiconv.FromToken(c.Token)}
	snap, err := s.Snapshot(ctx, &v1.Consistency{Requirement: exact})
	if err != nil {
		return nil, nil, "", err
	}
	now, err := s.cursorTime(snap, c)
	if err != nil {
		snap.Close()
		return nil, nil, "", err
	}
	a, err := s.viewForCall(ctx, snap, now, values)
	return a, c, after, err
}

// cursorTime returns the time at which a later page evaluates expirations. Applications hand
// cursors to their users, who must not be able to end a ban or revive a grant by editing one.
func (s *Backend) cursorTime(snap *replica.Snapshot, c *apiconv.Cursors) (time.Time, error) {
	authentic, err := c.Verify(snap.Sign)
	now := s.Now()
	switch {
	case err != nil, c.Now.Equal(undated):
		return now, err
	case authentic:
		return c.Now, nil
	}
	// Revisions from before cluster version 8 have unsigned cursors. These get the bounds of a
	// token, but are adjusted instead of refused, because the clocks of members differ.
	at, err := snap.Time()
	if c.Now.After(at) {
		at = c.Now
	}
	if at.After(now) {
		at = now
	}
	return at, err
}

// ViewOfSnapshot returns a view of a snapshot. It closes the snapshot if that
// fails.
func (s *Backend) ViewOfSnapshot(snap *replica.Snapshot, now time.Time, values map[string]any) (*ReadView, error) {
	current, err := snap.Schema()
	if errors.Is(err, store.ErrNoSchema) {
		// an empty schema gives the right errors: unknown types
		current = &schema.Schema{}
		err = nil
	}
	if err != nil {
		snap.Close()
		return nil, err
	}
	a := &ReadView{Snap: snap, Engine: s.Engine}
	a.Engine.Schema = current
	a.Engine.Reader = snap
	a.Engine.Now = now
	a.Engine.Context = values
	if hasMarker(current) {
		state := s.SuspensionOf(current)
		a.suspended = state.refuseAll()
		if len(state.Permissions) > 0 {
			a.Engine.Refuse = state.refuse
		}
	}
	s.restrictExpirations(a)
	return a, nil
}

// Snapshot returns a snapshot with the requested consistency.
func (s *Backend) Snapshot(ctx context.Context, consistency *v1.Consistency) (*replica.Snapshot, error) {
	snap, err := whileAway(ctx, func(ctx context.Context) (*replica.Snapshot, error) { return s.awaitSnapshot(ctx, consistency) })
	if c := CallOf(ctx); err == nil && c != nil && c.NeedsWholeData {
		if err := s.CheckRestored(ctx, snap); err != nil {
			snap.Close()
			return nil, err
		}
	}
	return s.admitSnapshot(ctx, snap, err)
}

func (s *Backend) awaitSnapshot(ctx context.Context, consistency *v1.Consistency) (*replica.Snapshot, error) {
	c, err := apiconv.ToConsistency(consistency)
	if err != nil {
		return nil, err
	}
	ctx, end := s.StartSpan(ctx, "replica.Snapshot")
	defer end()
	start := time.Now()
	if strings.HasPrefix(c.Token, sourcestate.TokenPrefix) {
		if err := s.awaitSource(ctx, c); err != nil {
			return nil, err
		}
		c = replica.Consistency{Mode: replica.MinimizeLatency}
	}
	snap, err := s.Replica.AnyClock().Snapshot(ctx, c)
	s.Metrics.Waited.Observe(time.Since(start).Seconds())
	if c.Mode != replica.AtLeastAsFresh {
		return snap, err
	}
	if mismatch, ok := errors.AsType[*replica.TokenError](err); !ok || mismatch.Fault == replica.TokenGarbage {
		return snap, err
	}
	if s.Mismatched != nil {
		return s.Replica.AnyClock().Snapshot(ctx, *s.Mismatched)
	}
	return nil, err
}

// Now returns the time for a request, with the precision that cursors have.
func (s *Backend) Now() time.Time { return s.Clock().UTC().Truncate(time.Microsecond) }

// NewestSchema returns the newest schema that this node has applied.
func (s *Backend) NewestSchema(ctx context.Context) (*schema.Schema, error) {
	snap, err := s.awaitSnapshot(ctx, nil)
	if err != nil {
		return nil, err
	}
	a, err := s.viewForCall(ctx, snap, s.Now(), nil)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	return a.Engine.Schema, nil
}

// readPause is the number of relationships that are read between two pauses.
const readPause = 128

// Relationships calls each for every relationship that a filter selects and that
// has not expired. It starts after the place of a cursor, and stops when each
// returns false or an error.
func (a *ReadView) Relationships(ctx context.Context, f store.Filter, place string, each func(engine.Relationship) (bool, error)) error {
	var after *engine.Relationship
	if place != "" {
		last, err := engine.ParseRelationship(place)
		if err != nil {
			return apiconv.ErrMalformedCursor
		}
		after = &last
	}
	return a.eachAlive(ctx, a.Snap.Relationships(ctx, f, after), each)
}

// CheckedRelationships is Relationships without a filter, for a backup. It fails at the end if the
// stored data is damaged.
func (a *ReadView) CheckedRelationships(ctx context.Context, each func(engine.Relationship) (bool, error)) error {
	return a.eachAlive(ctx, a.Snap.CheckedRelationships(ctx), each)
}

func (a *ReadView) eachAlive(ctx context.Context, all iter.Seq2[engine.Relationship, error], each func(engine.Relationship) (bool, error)) error {
	n := 0
	for r, err := range all {
		if err != nil {
			return err
		}
		n++
		if n%readPause == 0 {
			if err := Pause(ctx); err != nil {
				return err
			}
		}
		if a.ClockFault != nil && r.Trait != nil && !r.Trait.Expires.IsZero() {
			return a.ClockFault
		}
		if !r.Trait.Alive(a.Engine.Now) {
			continue
		}
		if more, err := each(r); err != nil || !more {
			return err
		}
	}
	return nil
}

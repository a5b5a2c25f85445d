package server

import (
	"context"
	"errors"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// readView is the data that one request reads: a snapshot, and an engine that
// answers from it. It must be closed.
type readView struct {
	snap   *replica.Snapshot
	engine engine.Engine
}

// Close releases the snapshot.
func (a *readView) Close() { a.snap.Close() }

// token returns the token of the snapshot.
func (a *readView) token() *v1.ZedToken { return fromToken(a.snap.Token()) }

// newReadView returns a view with the requested consistency. caveatContext can be
// nil.
func (s *Server) newReadView(ctx context.Context, consistency *v1.Consistency, caveatContext *structpb.Struct) (*readView, error) {
	values, err := toContext(caveatContext, s.limits.Context)
	if err != nil {
		return nil, err
	}
	if err := s.refuseStaleImport(ctx, consistency); err != nil {
		return nil, err
	}
	snap, err := s.snapshot(ctx, consistency)
	if err != nil {
		return nil, err
	}
	a, err := s.viewOfSnapshot(snap, s.now(), values)
	if err == nil && suspended(ctx, a.engine.Schema) {
		a.Close()
		return nil, errSuspended
	}
	return a, err
}

// resumeReadView is newReadView for a request that can have a cursor. With a
// cursor, the revision and the time come from the cursor, and consistency is
// ignored. resumeReadView also returns the cursors for the request and the place
// after which to continue ("" for the start).
func (s *Server) resumeReadView(ctx context.Context, r pagedRequest, consistency *v1.Consistency, cursor *v1.Cursor, caveatContext *structpb.Struct) (*readView, *cursors, string, error) {
	if cursor == nil {
		a, err := s.newReadView(ctx, consistency, caveatContext)
		if err != nil {
			return nil, nil, "", err
		}
		return a, newCursors(r, a.engine.Now, a.snap.Token()), "", nil
	}
	values, err := toContext(caveatContext, s.limits.Context)
	if err != nil {
		return nil, nil, "", err
	}
	c, after, err := parseCursor(r, cursor.Token)
	if err != nil {
		return nil, nil, "", err
	}
	rev, err := s.replica.ParseToken(c.token)
	if err != nil {
		return nil, nil, "", err
	}
	if err := s.refuseStaleImport(ctx, nil); err != nil {
		return nil, nil, "", err
	}
	snap, err := s.replica.SnapshotAt(rev)
	if err != nil {
		return nil, nil, "", err
	}
	a, err := s.viewOfSnapshot(snap, c.now, values)
	return a, c, after, err
}

// viewOfSnapshot returns a view of a snapshot. It closes the snapshot if that
// fails.
func (s *Server) viewOfSnapshot(snap *replica.Snapshot, now time.Time, values map[string]any) (*readView, error) {
	current, err := snap.Schema()
	if errors.Is(err, store.ErrNoSchema) {
		current, err = &schema.Schema{}, nil // an empty schema gives the right errors: unknown types
	}
	if err != nil {
		snap.Close()
		return nil, err
	}
	a := &readView{snap, s.engine}
	a.engine.Schema, a.engine.Reader, a.engine.Now, a.engine.Context = current, snap, now, values
	return a, nil
}

// snapshot returns a snapshot with the requested consistency.
func (s *Server) snapshot(ctx context.Context, consistency *v1.Consistency) (*replica.Snapshot, error) {
	c, err := toConsistency(consistency)
	if err != nil {
		return nil, err
	}
	ctx, end := s.startSpan(ctx, "replica.Snapshot")
	defer end()
	start := time.Now()
	snap, err := s.replica.Snapshot(ctx, c)
	s.metrics.waited.Observe(time.Since(start).Seconds())
	if c.Mode != replica.AtLeastAsFresh {
		return snap, err
	}
	if mismatch, ok := errors.AsType[*replica.TokenError](err); !ok || mismatch.Fault == replica.TokenGarbage {
		return snap, err
	}
	switch s.config.MismatchedToken {
	case MismatchFullConsistency:
		return s.replica.Snapshot(ctx, replica.Consistency{Mode: replica.FullyConsistent})
	case MismatchMinLatency:
		return s.replica.Snapshot(ctx, replica.Consistency{Mode: replica.MinimizeLatency})
	}
	return nil, err
}

// now returns the time for a request, with the precision that cursors have.
func (s *Server) now() time.Time { return s.config.Now().UTC().Truncate(time.Microsecond) }

// newestSchema returns the newest schema that this node has applied.
func (s *Server) newestSchema(ctx context.Context) (*schema.Schema, error) {
	a, err := s.newReadView(ctx, nil, nil)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	return a.engine.Schema, nil
}

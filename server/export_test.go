package server

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/server/store"
)

// HeldRevision returns the revision of the permission sets that checks are answered from, 0
// if there are none.
func (s *Server) HeldRevision() store.Revision { return s.held.Revision() }

// AwaitPostponed returns when the work that was postponed so far is done.
func (s *Server) AwaitPostponed() {
	done := make(chan struct{})
	s.postponed.waiting <- postponedWork{s.replica.Head(), func(context.Context, engine.Reader) { close(done) }}
	<-done
}

// BulkPauses answers the items of a bulk check, and returns how often it offered to let other
// calls go first.
func (s *Server) BulkPauses(ctx context.Context, items []*v1.CheckBulkPermissionsRequestItem) (pauses int, err error) {
	a, err := s.newReadView(ctx, nil, nil)
	if err != nil {
		return 0, err
	}
	defer a.Close()
	a.engine.Pause = func(context.Context) error { pauses++; return nil }
	b := &bulk{Server: s}
	if err := b.convert(items); err != nil {
		return 0, err
	}
	err = b.answer(ctx, a)
	return pauses, err
}

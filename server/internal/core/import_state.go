package core

import (
	"context"
	"errors"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/importstate"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/store"
)

// importAt is the state of the SpiceDB import at a revision.
type importAt struct {
	importstate.State
	revision store.Revision
}

// importState returns the state at the head. It reads the document only if it may have changed.
func (s *Backend) importState() (*importAt, error) {
	known, head := s.imported.Load(), s.Replica.Head()
	if known != nil && known.revision == head {
		return known, nil
	}
	next := &importAt{revision: head}
	if head == 0 {
		return next, nil
	}
	snap, err := s.Replica.AnyClock().SnapshotAt(head)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	if known != nil && snap.DocumentUnchanged(importstate.Key, known.revision) {
		next.State = known.State
	} else if doc, ok, err := snap.Document(importstate.Key); err != nil {
		return nil, err
	} else if ok {
		next.State, _ = importstate.Parse(doc.Value) // no import wrote it, so it sets no limit
	}
	s.imported.Store(next)
	return next, nil
}

// importStale returns an error if the copy is older than its import allows.
func (s *Backend) importStale(ctx context.Context, code codes.Code) error {
	at, err := s.importState()
	if err != nil || at.MaxStaleness <= 0 {
		return err
	}
	UseClock(ctx)
	if err := s.Replica.RequireClock(); err != nil || at.Age(s.Clock()) <= at.MaxStaleness {
		return err
	}
	return status.Errorf(code, "the copy of SpiceDB is stale: it may lack changes since %s, and --max-staleness is %gs; "+
		"run `pemba import spicedb --follow`, or after the switch `pemba import spicedb --finish`", at.CurrentAsOf.Format(time.RFC3339), at.MaxStaleness)
}

// CheckCurrent fails with a code if the main schema's relationships are a stale copy.
func (s *Backend) CheckCurrent(ctx context.Context, consistency *v1.Consistency, code codes.Code) error {
	if s.importStale(ctx, code) == nil || wire.Header(ctx, importstate.VerifyHeader) != "" {
		return nil
	}
	snap, err := s.Snapshot(ctx, consistency) // this node may only be behind
	if err != nil {
		return err
	}
	snap.Close()
	return s.importStale(ctx, code)
}

// checkGuardsOnCopy refuses guards where a check would fail. A guard that must not hold would
// otherwise pass because of what the copy lacks.
func (a *admission) checkGuardsOnCopy(ctx context.Context) error {
	if len(a.tx.Guards) == 0 {
		return nil
	} else if a.stored.Type(SuspendedDefinition) != nil {
		return errSuspended
	}
	return a.importStale(ctx, codes.FailedPrecondition)
}

// checkSoleWriter enforces importstate.State.SoleWriterSince. An import writes one document.
func (a *admission) checkSoleWriter(ctx context.Context) error {
	progress, snap := a.tx.Documents[0], a.snap
	if progress.Key != importstate.Key || progress.Value == nil || progress.IfVersion == nil {
		return nil
	}
	next, err := importstate.Parse(progress.Value)
	if err != nil {
		return wire.Invalid("progress: %w", err)
	} else if next.SoleWriterSince == 0 {
		return nil
	} else if !a.consistent {
		return errNeedsConsistency
	}
	doc, _, err := snap.Document(importstate.Key)
	if err != nil || doc.Version != *progress.IfVersion { // a retry or a conflict, which the log decides
		return err
	}
	for r, err := range snap.Records(ctx, min(store.Revision(next.SoleWriterSince), doc.Version), nil) {
		if _, expired := errors.AsType[*store.ExpiredRevisionError](err); expired {
			return status.Errorf(codes.FailedPrecondition, "%s: the history since its last write is no longer retained", importstate.Diverged)
		} else if err != nil {
			return err
		}
		own := false
		for d := range r.Documents(importstate.Key) {
			own = own || d.Key == importstate.Key
		}
		if !own && (r.Schema || !r.Expiry && r.Has(store.AllRelationships)) && r.Err() == nil {
			return status.Errorf(codes.FailedPrecondition, "%s: another client changed relationships or the schema at %s (revision %d)",
				importstate.Diverged, r.Time.UTC().Format(time.RFC3339), r.Revision)
		}
	}
	return nil
}

// SuspendedDefinition is in the schema while an import has written only part of a state.
// Checks and lookups fail at such a revision.
const SuspendedDefinition = importstate.CopyInProgress

var errSuspended = status.Error(codes.FailedPrecondition,
	"checks and lookups are suspended because an import is incomplete: wait for `pemba import spicedb`, or run it again if it has stopped")

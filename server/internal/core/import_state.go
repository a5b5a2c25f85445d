package core

import (
	"context"
	"errors"
	"slices"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/importstate"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/replica"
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
	snap, err := s.Replica.SnapshotAt(head)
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

// ImportStale returns an error if the copy is older than its import allows.
func (s *Backend) ImportStale() error {
	at, err := s.importState()
	if err != nil || at.MaxStaleness <= 0 || at.Age(s.Clock()) <= at.MaxStaleness {
		return err
	}
	return status.Errorf(codes.FailedPrecondition, "the copy of SpiceDB is stale: it may lack changes since %s, and --max-staleness is %gs; "+
		"run `pemba import spicedb --follow`, or after the switch `pemba import spicedb --finish`", at.CurrentAsOf.Format(time.RFC3339), at.MaxStaleness)
}

// refuseStaleImport fails a call that evaluates permissions on a stale copy. It precedes the
// call's snapshot, which could otherwise be older than the state that was found current.
func (s *Backend) refuseStaleImport(ctx context.Context, consistency *v1.Consistency) error {
	if s.ImportStale() == nil || !s.Access.Evaluates(ctx) || wire.Header(ctx, importstate.VerifyHeader) != "" {
		return nil
	}
	snap, err := s.Snapshot(ctx, consistency) // this node may only be behind
	if err != nil {
		return err
	}
	snap.Close()
	return s.ImportStale()
}

// CheckSoleWriter enforces importstate.State.SoleWriterSince.
func (s *Backend) CheckSoleWriter(ctx context.Context, progress store.DocumentUpdate) error {
	if progress.Key != importstate.Key || progress.Value == nil || progress.IfVersion == nil {
		return nil
	}
	next, err := importstate.Parse(progress.Value)
	if err != nil {
		return wire.Invalid("progress: %w", err)
	} else if next.SoleWriterSince == 0 {
		return nil
	}
	snap, err := s.Replica.Snapshot(ctx, replica.Consistency{Mode: replica.FullyConsistent})
	if err != nil {
		return err
	}
	defer snap.Close()
	doc, _, err := snap.Document(importstate.Key)
	if err != nil || doc.Version != *progress.IfVersion { // a retry or a conflict, which the log decides
		return err
	}
	for r, err := range snap.Changes(ctx, min(store.Revision(next.SoleWriterSince), doc.Version)) {
		if _, expired := errors.AsType[*store.ExpiredRevisionError](err); expired {
			return status.Errorf(codes.FailedPrecondition, "%s: the history since its last write is no longer retained", importstate.Diverged)
		} else if err != nil {
			return err
		}
		own := slices.ContainsFunc(r.Documents, func(c store.DocumentChange) bool { return c.Key == importstate.Key })
		if !own && (r.Schema || len(r.Changes) > 0 && !r.Expiry) {
			return status.Errorf(codes.FailedPrecondition, "%s: another client changed relationships or the schema at %s (revision %d)",
				importstate.Diverged, r.Time.UTC().Format(time.RFC3339), r.Revision)
		}
	}
	return nil
}

// SuspendedDefinition is in the schema while an import has written only part of a state.
// Checks and lookups fail at such a revision.
const SuspendedDefinition = "pemba/import_in_progress"

var errSuspended = status.Error(codes.FailedPrecondition,
	"checks and lookups are suspended because an import is incomplete: wait for `pemba import spicedb`, or run it again if it has stopped")

// suspended reports whether the call of ctx evaluates permissions on an incomplete import.
func (s *Backend) suspended(ctx context.Context, current *schema.Schema) bool {
	return current.Type(SuspendedDefinition) != nil && s.Access.Evaluates(ctx)
}

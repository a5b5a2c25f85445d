package backend

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// checkSoleWriter enforces importstate.State.SoleWriterSince. An import writes one document.
func (a *admission) checkSoleWriter(ctx context.Context) error {
	progress := a.tx.Documents[0]
	snap := a.snap
	if progress.Key != importstate.Key || progress.Value == nil || progress.IfVersion == nil {
		return nil
	}
	next, err := importstate.Parse(progress.Value)
	if err != nil {
		return apiconv.Invalid("progress: %w", err)
	} else if next.SoleWriterSince == 0 {
		return nil
	} else if !a.consistent {
		return errNeedsConsistency
	}
	doc, _, err := snap.Document(importstate.Key)
	if err != nil || doc.Version != *progress.IfVersion { // a retry or a conflict, which the log decides
		return err
	}
	since := min(store.Revision(next.SoleWriterSince), doc.Version)
	since = max(since, store.Revision(next.DiscardThrough))
	for r, err := range snap.Records(ctx, since, nil) {
		if _, expired := errors.AsType[*store.ExpiredRevisionError](err); expired {
			return reason.ImportDiverged.Errorf(codes.FailedPrecondition, "%s: the history since its last write is no longer retained", importstate.Diverged)
		} else if err != nil {
			return err
		}
		own := false
		for d := range r.Documents(importstate.Key) {
			own = own || d.Key == importstate.Key
		}
		if !own && (r.Schema || (!r.Expiry && r.Has(store.AllRelationships))) && r.Err() == nil {
			return reason.ImportDiverged.Errorf(codes.FailedPrecondition, "%s: another client changed relationships or the schema at %s (revision %d)",
				importstate.Diverged, r.Time.UTC().Format(time.RFC3339), r.Revision)
		}
	}
	return nil
}

// recordSwitch follows a client's write, after which no import can follow. The default staleness
// limit lapses, so that a migration without --finish does not end in an outage. After a failure,
// the limit remains until the next write.
func (s *Backend) recordSwitch(ctx context.Context) {
	copies, err := s.headCopies()
	if err != nil || !copies.awaitsSwitch {
		return
	}
	record := store.DocumentUpdate{Key: importstate.SwitchedKey, Class: store.ClassOpen, Value: []byte("true")}
	_, _ = s.Replica.AnyClock().Propose(ctx, replica.Proposal{Tx: store.Transaction{Documents: []store.DocumentUpdate{record}}})
}

// SuspendedDefinition is in the schema while an import has written only part of a state.
// Checks and lookups fail at such a revision.
const SuspendedDefinition = importstate.CopyInProgress

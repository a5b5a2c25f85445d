package openfga

import (
	"context"
	"errors"
	"fmt"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/migrate"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// markPrefix and an id name the document that says that a store was imported. Unlike the
// progress, it outlasts the store, and so tells a deleted store from a new one.
const markPrefix = "pemba-import/openfga/"

// checkNotDeleted refuses to bring back a store that was deleted in Pemba. It reports whether the
// store needs a new mark, which also uses up the consent to bring it back.
func (m *Import) checkNotDeleted(ctx context.Context, id string) (needsMark bool, _ error) {
	mark, err := m.documents.GetDocument(ctx, &pembav1.GetDocumentRequest{Consistency: cli.ConsistencyAt(""), Key: markPrefix + id})
	if status.Code(err) == codes.NotFound {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	if mark.GetDocument().GetVersion() <= m.DiscardThrough {
		return true, nil
	}
	_, err = m.to.GetStore(ctx, &fga.GetStoreRequest{StoreId: id})
	if status.Code(err) == codes.NotFound {
		return false, migrate.RefuseDiscard(ctx, m.Pemba, "it was deleted in Pemba after its import")
	}
	return false, err
}

func (s *store) mark(ctx context.Context) error {
	_, err := s.documents.WriteDocument(ctx, &pembav1.WriteDocumentRequest{
		Key: markPrefix + s.ID, DocumentClass: pembav1.DocumentClass_DOCUMENT_CLASS_OPEN, Value: structpb.NewBoolValue(true),
	})
	return err
}

// skips reports whether a store that the source lists is left out, because Pemba has deleted it.
func (m *Import) skips(ctx context.Context, id string) (bool, error) {
	if m.skipped[id] {
		return true, nil
	}
	_, err := m.checkNotDeleted(ctx, id)
	if _, deleted := errors.AsType[*migrate.ConflictError](err); !deleted {
		return false, err
	}
	m.skipped[id] = true
	m.Reporter.Note("store %s is skipped: %v --store %[1]s", id, err)
	return true, nil
}

// checkDiscard refuses to copy over the writes of clients, unless DiscardThrough covers them all.
func (s *store) checkDiscard(ctx context.Context) error {
	const why = "clients have written to it in Pemba, which copying the tuples would undo"
	if s.DiscardThrough == 0 {
		return migrate.RefuseDiscard(ctx, s.Pemba, why)
	}
	changed, err := s.changedAfter(ctx, s.DiscardThrough)
	if err == nil && changed {
		return migrate.RefuseDiscard(ctx, s.Pemba, fmt.Sprintf("%s, and it may have changed after revision %d", why, s.DiscardThrough))
	}
	return err
}

// changedAfter reports whether the store's tuples may have changed after a revision.
func (s *store) changedAfter(ctx context.Context, revision uint64) (changed bool, _ error) {
	at, err := pembav1.NewRevisionServiceClient(s.Pemba).ResolveRevision(ctx, &pembav1.ResolveRevisionRequest{
		Of: &pembav1.ResolveRevisionRequest_Revision{Revision: revision},
	})
	if err != nil || at.GetTime() == nil { // it is no longer retained
		return true, err
	}
	err = pages(func(token string) (string, error) {
		page, err := s.to.ReadChanges(ctx, &fga.ReadChangesRequest{StoreId: s.ID, StartTime: at.GetTime(), ContinuationToken: token})
		for _, c := range page.GetChanges() {
			changed = changed || timeOf(c).After(at.GetTime().AsTime())
		}
		if changed || len(page.GetChanges()) == 0 {
			return "", err
		}
		return page.GetContinuationToken(), err
	})
	return changed, err
}

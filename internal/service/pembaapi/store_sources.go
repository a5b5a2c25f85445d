package pembaapi

import (
	"cmp"
	"context"
	"fmt"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// toSourceDocument accepts no other document, because a store's transactions are exempt from the
// rules that protect reserved keys.
func toSourceDocument(storeID string, message *pembav1.DocumentUpdate) (store.DocumentUpdate, error) {
	u, err := toDocumentUpdate(message)
	if err != nil {
		return u, fmt.Errorf("the source's document: %w", err)
	}
	state, err := sourcestate.Parse(u.Value)
	if err != nil || !sourcestate.IsDocument(u.Key, u.Value) || storeID == "" || state.Store != storeID {
		return u, apiconv.Invalid("%.200q is not the document of a source for the store %.40q", u.Key, storeID)
	}
	return u, nil
}

// WriteSourceRound implements pemba.v1.
func (s StoreWrites) WriteSourceRound(ctx context.Context, r *pembav1.WriteSourceRoundRequest) (*pembav1.WriteTransactionResponse, error) {
	b := s.runner.Backend
	document, err := toSourceDocument(r.StoreId, r.Document)
	if err != nil {
		return nil, err
	}
	if n := max(len(r.Updates), len(r.Deletes)); n > sourcestate.MaxUpdates {
		return nil, apiconv.Oversized("the round has %d updates or deletes; at most %d are allowed", n, sourcestate.MaxUpdates)
	}
	var result replica.Result
	if len(r.Updates)+len(r.Deletes) == 0 { // a claim or an idle round
		result, err = b.ProposeKeyed(ctx, store.Transaction{Documents: []store.DocumentUpdate{document}}, "")
	} else {
		result, err = b.Stores.WriteRound(ctx, r, document)
	}
	if err != nil {
		return nil, err
	}
	return &pembav1.WriteTransactionResponse{WrittenAt: apiconv.FromToken(result.Token), DocumentVersion: uint64(result.Revision), DeletesApplied: true}, nil
}

// WriteSourceBulk implements pemba.v1.
func (s StoreWrites) WriteSourceBulk(stream pembav1.StoreService_WriteSourceBulkServer) error {
	in := &sourceBulkStream{StoreService_WriteSourceBulkServer: stream}
	o, err := receiveOptions(in)
	if err != nil {
		return err
	}
	return (&transactionService{Backend: s.runner.Backend, runner: s.runner}).writeBulk(in, in.storeID, o)
}

// sourceBulkStream presents a source's messages as those of WriteBulk.
type sourceBulkStream struct {
	pembav1.StoreService_WriteSourceBulkServer
	storeID string // of the first message
}

func (s *sourceBulkStream) Recv() (*pembav1.WriteBulkRequest, error) {
	r, err := s.StoreService_WriteSourceBulkServer.Recv()
	if err != nil {
		return nil, err
	}
	request := cmp.Or(r.Request, &pembav1.WriteBulkRequest{})
	s.storeID = cmp.Or(s.storeID, r.StoreId)
	if o := request.Options; r.StoreId == "" || r.StoreId != s.storeID || (o != nil && o.Progress == nil) {
		return nil, apiconv.Invalid("each message must have the same store_id, and the options must have the source's document as progress")
	}
	return request, nil
}

package synccmd

import (
	"context"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// positionsTimeout is short, because the next changes wait meanwhile.
const positionsTimeout = 2 * time.Second

// sourcePositions reads the positions of sources from their documents.
type sourcePositions struct {
	*syncer
	denied bool
}

// PositionsAt implements pgsync.Options.Sources.
func (s *sourcePositions) PositionsAt(ctx context.Context, token string) (map[string]sourcestate.Position, bool) {
	if s.denied {
		return nil, true
	}
	ctx, cancel := context.WithTimeout(ctx, positionsTimeout)
	defer cancel()
	all := map[string]sourcestate.Position{}
	request := &pembav1.ListDocumentsRequest{Consistency: cli.ConsistencyAt(token), Prefix: sourcestate.Prefix}
	for {
		page, err := s.cl.Documents.ListDocuments(ctx, request)
		s.denied = cli.IsCode(err, codes.PermissionDenied)
		if s.denied {
			s.app.Note("wait_for cannot confirm the tokens of sources; if you use them, add documents=%s to the key and restart sync", sourcestate.Prefix)
		}
		if err != nil {
			return nil, false
		}
		for _, d := range page.Documents {
			text, err := d.GetValue().MarshalJSON()
			if err != nil || !sourcestate.IsDocument(d.Key, text) {
				continue
			}
			if state, err := sourcestate.Parse(text); err == nil && !state.Position.Time.IsZero() {
				all[strings.TrimPrefix(d.Key, sourcestate.Prefix)] = state.Position
			}
		}
		request.OptionalCursor = page.AfterResultCursor
		if request.OptionalCursor == nil {
			return all, true
		}
	}
}

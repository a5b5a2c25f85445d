package backend

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// ResumeLookup is ResumeReadView for a list of permissions. A later page has the view that a check
// with its consistency would have, so that a cursor does not outlive a revocation.
func (s *Backend) ResumeLookup(ctx context.Context, r apiconv.PagedRequest, consistency *v1.Consistency, cursor *v1.Cursor, caveatContext *structpb.Struct) (*ReadView, *apiconv.Cursors, string, error) {
	if cursor == nil {
		return s.ResumeReadView(ctx, r, consistency, nil, caveatContext)
	}
	c, after, err := apiconv.ParseCursor(r, cursor.Token)
	if err != nil {
		return nil, nil, "", err
	}
	first, err := s.Replica.ParseToken(c.Token)
	if err != nil {
		return nil, nil, "", err
	}
	exact := consistency.GetAtExactSnapshot()
	if s.namesOnly(exact, first) {
		return s.ResumeReadView(ctx, r, consistency, cursor, caveatContext)
	}
	a, err := s.NewReadView(ctx, consistency, caveatContext)
	if err == nil && exact == nil && a.Snap.Revision() < first { // another member served the first page
		a.Close()
		fresh := &v1.Consistency_AtLeastAsFresh{AtLeastAsFresh: apiconv.FromToken(c.Token)}
		a, err = s.NewReadView(ctx, &v1.Consistency{Requirement: fresh}, caveatContext)
	}
	if err != nil {
		return nil, nil, "", err
	}
	if _, err := c.Verify(func(data []byte) []byte { return s.Replica.Sign(first, data) }); err != nil {
		a.Close()
		return nil, nil, "", err
	}
	if exact == nil { // an exact snapshot must be complete, so it takes no candidates from other revisions
		a.Engine.Listing = c.Listing()
	}
	return a, c, after, nil
}

// namesOnly reports whether a token names a revision, and no time.
func (s *Backend) namesOnly(token *v1.ZedToken, revision store.Revision) bool {
	if token == nil {
		return false
	}
	_, dated := replica.TokenTime(token.Token)
	named, err := s.Replica.ParseToken(token.Token)
	return err == nil && named == revision && !dated
}

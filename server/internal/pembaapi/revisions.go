package pembaapi

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/internal/core"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/store"
)

// revisionService is pemba.v1.RevisionService.
type revisionService struct {
	pembav1.UnimplementedRevisionServiceServer
	*core.Backend
}

// ResolveRevision implements pemba.v1.
func (s *revisionService) ResolveRevision(_ context.Context, req *pembav1.ResolveRevisionRequest) (*pembav1.ResolveRevisionResponse, error) {
	rev := s.Replica.Head()
	switch of := req.GetOf().(type) {
	case *pembav1.ResolveRevisionRequest_Token:
		var err error
		if rev, err = s.Replica.ParseToken(of.Token.GetToken()); err != nil {
			return nil, err
		}
	case *pembav1.ResolveRevisionRequest_Revision:
		if of.Revision == 0 {
			return nil, wire.Invalid("revision is 0, but the first revision is 1; omit the field for the newest one")
		}
		if store.Revision(of.Revision) > rev {
			return nil, wire.Invalid("revision %d does not exist yet; the newest is %d", of.Revision, rev)
		}
		rev = store.Revision(of.Revision)
	}
	return &pembav1.ResolveRevisionResponse{
		Token: &v1.ZedToken{Token: s.Replica.Token(rev)}, Revision: uint64(rev),
	}, nil
}

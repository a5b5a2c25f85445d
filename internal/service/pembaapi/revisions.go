package pembaapi

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// revisionService is pemba.v1.RevisionService.
type revisionService struct {
	pembav1.UnimplementedRevisionServiceServer
	*backend.Backend
}

// ResolveRevision implements pemba.v1.
func (s *revisionService) ResolveRevision(ctx context.Context, req *pembav1.ResolveRevisionRequest) (*pembav1.ResolveRevisionResponse, error) {
	token, err := s.requestedToken(ctx, req)
	if err != nil {
		return nil, err
	}
	rev := s.Replica.Head()
	if req.GetOf() == nil {
		token = s.Replica.Token(rev)
	} else if rev, err = s.Replica.ParseToken(token); err != nil {
		return nil, err
	}
	resp := &pembav1.ResolveRevisionResponse{Token: &v1.ZedToken{Token: token}, Revision: uint64(rev)}
	if at, ok := replica.TokenTime(token); ok {
		resp.AsOf = apiconv.FromTime(at)
	}
	return resp, s.addTimes(resp)
}

// requestedToken returns the token of the revision that a request names, if it names one.
func (s *revisionService) requestedToken(ctx context.Context, req *pembav1.ResolveRevisionRequest) (string, error) {
	now := s.Now()
	switch of := req.GetOf().(type) {
	case *pembav1.ResolveRevisionRequest_Revision:
		if of.Revision == 0 {
			return "", apiconv.Invalid("revision is 0, but the first revision is 1; omit the field for the newest one")
		}
		if store.Revision(of.Revision) > s.Replica.Head() { // another member may have reported it
			snap, err := s.Replica.AnyClock().Snapshot(ctx, replica.Consistency{Mode: replica.FullyConsistent})
			if err != nil {
				return "", err
			}
			snap.Close()
		}
		if head := s.Replica.Head(); store.Revision(of.Revision) > head {
			return "", apiconv.Invalid("revision %d does not exist yet; the newest is %d", of.Revision, head)
		}
		return s.Replica.Token(store.Revision(of.Revision)), nil
	case *pembav1.ResolveRevisionRequest_Time:
		if !of.Time.IsValid() {
			return "", apiconv.Invalid("time must be a valid timestamp in the years 1 to 9999")
		}
		return s.Replica.TokenAt(ctx, of.Time.AsTime(), now)
	case *pembav1.ResolveRevisionRequest_Ago:
		if !of.Ago.IsValid() || of.Ago.AsDuration() < 0 {
			return "", apiconv.Invalid("ago must be a duration that is not negative, such as 1200s")
		}
		return s.Replica.TokenAt(ctx, now.Add(-of.Ago.AsDuration()), now)
	}
	return req.GetToken().GetToken(), nil
}

// addTimes adds the times that this node can read. A revision that it cannot read still
// resolves.
func (s *revisionService) addTimes(resp *pembav1.ResolveRevisionResponse) error {
	if snap, err := s.Replica.AnyClock().SnapshotAt(store.Revision(resp.Revision)); err == nil {
		defer snap.Close()
		written, err := snap.Time()
		if err != nil {
			return err
		}
		resp.Time = apiconv.FromTime(written)
	}
	if head, err := s.Replica.AnyClock().SnapshotAt(s.Replica.Head()); err == nil {
		defer head.Close()
		_, since, err := head.Retained()
		if err != nil {
			return err
		}
		resp.RetainedSince = apiconv.FromTime(since)
	}
	return nil
}

package server

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// keyService is pemba.v1.KeyService.
type keyService struct {
	pembav1.UnimplementedKeyServiceServer
	auth *Auth
}

// ListKeys reports the keys in effect on this node.
func (s keyService) ListKeys(context.Context, *pembav1.ListKeysRequest) (*pembav1.ListKeysResponse, error) {
	if s.auth == nil || s.auth.file == nil {
		return nil, status.Error(codes.FailedPrecondition, "this node has no key file; start it with --key-file")
	}
	file := s.auth.file.Get()
	resp := &pembav1.ListKeysResponse{FileValid: s.auth.file.Valid()}
	for _, k := range file.keys {
		w := k.scope.Words()
		n := k.shared
		key := &pembav1.ApiKey{
			Name: k.Name, Role: k.Role.String(), OidcSubject: k.subject,
			Types: w.Types, Writes: w.Writes, Stores: w.Stores, Documents: w.Documents, Rate: uint32(k.own.rate.Load()),
			Allowed: n.allowed.Load(), Refused: n.refused.Load(), Limited: n.limited.Load(), Expired: n.expired.Load(),
		}
		if until := apiconv.FromTime(k.until); until.IsValid() { // the end of 9999-12-31 is not
			key.Until = until
		}
		if last := k.own.last.Load(); last != 0 {
			key.LastUsed = apiconv.FromTime(time.Unix(last, 0))
		}
		resp.Keys = append(resp.Keys, key)
	}
	return resp, nil
}

package rpc

import (
	"cmp"
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// consistentRequest is a read whose caller can choose its consistency.
type consistentRequest interface {
	proto.Message
	GetConsistency() *v1.Consistency
}

// setConsistency gives a read that asks for the default the consistency apiconv.Acknowledged.
func (s *Server) setConsistency(ctx context.Context, req any) {
	r, ok := req.(consistentRequest)
	if !ok || !s.readsAcknowledged(ctx, r) {
		return
	}
	m := r.ProtoReflect()
	m.Set(m.Descriptor().Fields().ByName("consistency"), protoreflect.ValueOfMessage(apiconv.Acknowledged.ProtoReflect()))
}

func (s *Server) readsAcknowledged(ctx context.Context, r consistentRequest) bool {
	if requested := r.GetConsistency(); requested != nil {
		return requested.GetFullyConsistent() && headers.PrefersAcknowledged(ctx)
	}
	if in, ok := r.(storeRequest); ok && in.GetStoreId() != "" { // stores have their own default
		return false
	}
	return !s.backend.StaleReads
}

// confirmWrite lets a write succeed only once default reads on every member see its result.
func (s *Server) confirmWrite(ctx context.Context, c *backend.Call) error {
	if c == nil || !c.WritesData {
		return nil
	}
	return s.backend.Replica.ConfirmWrite(ctx)
}

// writesData excludes the writes that may need no leader: those that operate the cluster, and those
// of a service that an embedding program has added.
func writesData(method string) bool {
	_, own := Policies[method]
	return own && !isOperational(method)
}

// momentsOf returns the revisions or times that a request asks about, with "" for the present.
func momentsOf(ctx context.Context, p Policy, req any, consistency *v1.Consistency) []string {
	at := consistency.GetAtExactSnapshot().GetToken()
	switch r := req.(type) {
	case *pembav1.CompareAccessRequest:
		if r.GetRevision() != nil {
			return []string{at, r.GetRevision().GetAtExactSnapshot().GetToken()}
		}
	case interface{ GetAt() string }:
		at = cmp.Or(at, r.GetAt())
	}
	if p.Has(TakesAt) {
		at = cmp.Or(at, apiconv.Header(ctx, headers.At))
	}
	return []string{at}
}

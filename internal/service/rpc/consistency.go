package rpc

import (
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
)

// consistentRequest is a read whose caller can choose its consistency.
type consistentRequest interface {
	proto.Message
	GetConsistency() *v1.Consistency
}

// makeConsistent makes a request that omits its consistency fully consistent. Stores have their own default.
func makeConsistent(req any) {
	r, ok := req.(consistentRequest)
	if !ok || r.GetConsistency() != nil {
		return
	}
	if in, ok := req.(storeRequest); ok && in.GetStoreId() != "" {
		return
	}
	m := r.ProtoReflect()
	m.Set(m.Descriptor().Fields().ByName("consistency"), protoreflect.ValueOfMessage(apiconv.FullyConsistent.ProtoReflect()))
}

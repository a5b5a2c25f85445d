package rpc

import (
	"strings"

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

// makeConsistent applies backend.Config.ConsistentReads to a request that omits its consistency. That covers
// SpiceDB's API, and Pemba's other calls that evaluate the main schema. Stores have their own default.
func makeConsistent(method string, req any) {
	r, ok := req.(consistentRequest)
	if !ok || r.GetConsistency() != nil {
		return
	}
	if in, ok := req.(storeRequest); ok && in.GetStoreId() != "" {
		return
	}
	if strings.HasPrefix(method, "/authzed.api.") || PolicyOf(method).Has(Decides|ServesSets) {
		m := r.ProtoReflect()
		m.Set(m.Descriptor().Fields().ByName("consistency"), protoreflect.ValueOfMessage(apiconv.FullyConsistent.ProtoReflect()))
	}
}

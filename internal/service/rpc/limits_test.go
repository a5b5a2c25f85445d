package rpc

import (
	"testing"

	"github.com/pemba-authz/pemba/internal/backend"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func TestTupleDeleteDoesNotCompeteWithExports(t *testing.T) {
	var gates backend.Gates
	if gateOf(&gates, PolicyOf(pembav1.StoreService_StreamDeleteTuples_FullMethodName)) != &gates.Calls {
		t.Error("StreamDeleteTuples is not admitted like DeleteTuples")
	}
}

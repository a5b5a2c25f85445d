package rpc

import (
	"testing"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/internal/core"
)

func TestTupleDeleteDoesNotCompeteWithExports(t *testing.T) {
	var gates core.Gates
	if gateOf(&gates, PolicyOf(pembav1.StoreService_StreamDeleteTuples_FullMethodName)) != &gates.Calls {
		t.Error("StreamDeleteTuples is not admitted like DeleteTuples")
	}
}

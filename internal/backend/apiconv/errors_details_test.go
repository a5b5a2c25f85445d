package apiconv

import (
	"testing"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/protocol/reason"
)

type partialError struct{ error }

func (e partialError) Error() string            { return "stopped: " + e.error.Error() }
func (partialError) Details() map[string]string { return map[string]string{"last_written_at": "t"} }

func TestWrappedStatusHasMetadata(t *testing.T) {
	for want, inner := range map[string]error{
		"ERROR_REASON_UNSPECIFIED": status.Error(codes.Aborted, "cause"),
		"PLAN_CHANGED":             reason.PlanChanged.Status(codes.Aborted, "cause").Err(),
	} {
		st := status.Convert(PlainStatus(partialError{inner}, inner.(StatusError)))
		if st.Code() != codes.Aborted || st.Message() != "stopped: cause" || len(st.Details()) != 1 {
			t.Fatalf("got %v", st.Proto())
		}
		if info := st.Details()[0].(*errdetails.ErrorInfo); info.Reason != want || info.Metadata["last_written_at"] != "t" {
			t.Errorf("got %v, want the reason %s and the metadata", info, want)
		}
	}
}

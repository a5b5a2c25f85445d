package consoleapi

import (
	"context"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/replica"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// Verify reports the verification of the stored data, and starts one if asked to.
// The report is from before the start, so that the caller can wait until there are
// more finished passes than it says.
func (s *nodeService) Verify(ctx context.Context, r *consolev1.VerifyRequest) (*consolev1.VerifyResponse, error) {
	node, err := s.here(ctx, r.OptionalNode)
	if err != nil {
		return nil, err
	}
	known := s.Replica.Verification()
	if r.Start {
		if err := s.Replica.StartVerification(); err != nil {
			return nil, err
		}
	}
	return verificationMessage(node, &known), nil
}

func verificationMessage(node string, v *replica.Verification) *consolev1.VerifyResponse {
	m := &consolev1.VerifyResponse{Node: node, Running: v.Running, Progress: v.Progress, Passes: v.Passes, Damage: apiconv.Shorten(v.Damage), Fault: v.Fault}
	if v.Every > 0 {
		m.Every = durationpb.New(v.Every)
	}
	if !v.Finished.IsZero() {
		m.Finished = timestamppb.New(v.Finished)
		m.Took = durationpb.New(v.Took)
		m.Revision = uint64(v.Revision)
		m.StateHash = v.Hash.String()
		m.Relationships = uint64(v.Relationships)
	}
	return m
}

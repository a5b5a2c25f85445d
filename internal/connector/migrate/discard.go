package migrate

import (
	"context"

	"google.golang.org/grpc"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Consent to discard Pemba's own writes names a revision. A flag without one could stay in a
// job, and discard later writes too.

func newestRevision(ctx context.Context, pemba grpc.ClientConnInterface) (uint64, error) {
	newest, err := pembav1.NewRevisionServiceClient(pemba).ResolveRevision(ctx, &pembav1.ResolveRevisionRequest{})
	return newest.GetRevision(), err
}

// CheckDiscard refuses consent to discard writes that are still to come. 0 is no consent.
func CheckDiscard(ctx context.Context, pemba grpc.ClientConnInterface, through uint64) error {
	if through == 0 {
		return nil
	}
	newest, err := newestRevision(ctx, pemba)
	if err == nil && through > newest {
		return Conflictf("--discard-through %d: Pemba's newest revision is %d", through, newest)
	}
	return err
}

// RefuseDiscard returns the conflict of an import that would undo Pemba's own writes.
func RefuseDiscard(ctx context.Context, pemba grpc.ClientConnInterface, why string) error {
	newest, err := newestRevision(ctx, pemba)
	if err != nil {
		return err
	}
	return Conflictf("%s; if clients have switched, remove this job; to discard Pemba's own writes, including revocations, "+
		"run once without --follow and with --replace --discard-through %d", why, newest)
}

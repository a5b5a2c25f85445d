package relationshipcmd

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/retry"
)

// overloadPatience is how long one call of an import is retried.
const overloadPatience = 2 * time.Minute

// whileOverloaded repeats a call while the server refuses it for lack of memory or capacity. Such
// a refusal comes before anything is written.
func whileOverloaded(ctx context.Context, call func() error) error {
	return overloadLoop().Run(ctx, call)
}

func overloadLoop() *retry.Loop {
	return &retry.Loop{MaxWait: overloadPatience, Retryable: func(err error) bool {
		e, ok := errors.AsType[*cli.ServerError](err)
		return ok && e.Status.Code() == codes.ResourceExhausted && e.Retryable()
	}}
}

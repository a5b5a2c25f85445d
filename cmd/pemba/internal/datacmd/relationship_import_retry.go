package datacmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/cmd/pemba/migrate"
)

// overloadPatience is how long one call of an import is retried.
const overloadPatience = 2 * time.Minute

// whileOverloaded repeats a call while the server refuses it for lack of memory or capacity. Such
// a refusal comes before anything is written.
func whileOverloaded(ctx context.Context, call func() error) error {
	began := time.Now()
	for pause := 500 * time.Millisecond; ; pause = min(2*pause, 4*time.Second) {
		err := call()
		if e, ok := errors.AsType[*cli.ServerError](err); !ok || e.Status.Code() != codes.ResourceExhausted || !e.Retryable() {
			return err
		}
		if time.Since(began) >= overloadPatience {
			return fmt.Errorf("still refused after %v: %w", overloadPatience, err)
		}
		if err := migrate.Pause(ctx, pause); err != nil {
			return err
		}
	}
}

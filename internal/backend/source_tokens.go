package backend

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/replica"
)

// sourceWait returns how long a call may wait for a source. While a follower is down, waiting
// calls would otherwise fill their gate and lock out those without a token.
func (s *Backend) sourceWait(ctx context.Context) time.Duration {
	gate := &s.Gates.Calls
	if c := CallOf(ctx); c != nil && c.Stream {
		gate = &s.Gates.Streams
	}
	if gate.Inside.Load() > gate.most-gate.most/4 {
		return 0
	}
	return s.Replica.MaxTokenWait()
}

// awaitSource waits until this node has the PostgreSQL transaction that c's token names.
func (s *Backend) awaitSource(ctx context.Context, c replica.Consistency) error {
	if c.Mode != replica.AtLeastAsFresh {
		return apiconv.Invalid("a source's token names no revision; send it as at_least_as_fresh")
	}
	token, err := sourcestate.ParseToken(c.Token)
	if err != nil {
		return apiconv.Invalid("%w", err)
	}
	at, err := s.sourceState(token.Source)
	if err == nil && at.State == nil { // this node may only be behind
		if _, _, err = s.StoredSchema(ctx); err == nil {
			at, err = s.sourceState(token.Source)
		}
	}
	if err != nil || (at.State != nil && at.Position.Reached(token)) {
		return err
	}
	bounded, cancel := context.WithTimeout(ctx, s.sourceWait(ctx))
	defer cancel()
	for at.State != nil {
		if at.Position.Reached(token) {
			return nil
		}
		_, err := s.Replica.WaitFor(bounded, at.revision+1)
		if ctx.Err() == nil && errors.Is(bounded.Err(), context.DeadlineExceeded) {
			return &replica.UnavailableError{RetryAfter: time.Second, Msg: fmt.Sprintf(
				"source %q has not reached the token, and its lag is %v; commit the transaction first, or see `pemba source status`",
				token.Source, at.Lag(s.Clock()).Round(time.Millisecond))}
		} else if err != nil {
			return err
		}
		if at, err = s.sourceState(token.Source); err != nil {
			return err
		}
	}
	return status.Errorf(codes.FailedPrecondition, "the token is from source %q, which this cluster does not have; see `pemba source status`", token.Source)
}

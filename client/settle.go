package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/lib/retry"
)

// A write is settled once the log has a result under its idempotency key, because every later copy
// then gets that result and writes nothing. typescript/settle.js follows the same rules:
//
//   - An attempt that ends without a verdict leaves a copy that may be applied at any time.
//   - Only a result of the log ends that doubt. Any other refusal concerns one attempt.
//   - A caller's own key is in doubt from the start, because another process may have sent it.
//   - No repetition outlasts the key, or the write could be applied twice.
const (
	automaticKeyLifetime = 2 * retry.AutomaticKeyWindow
	ownKeyLifetime       = 10 * time.Minute
	lifetimeMargin       = 30 * time.Second // for the last repetition to reach the log

	settleTimeout = time.Minute
	// firstRoundTimeout doubles with each round. Behind a proxy, only a new request can leave a hung member.
	firstRoundTimeout = 5 * time.Second
)

// ErrUnknownOutcome matches the error of a write that may have been applied, or may be applied
// later, even after a write that reverts it. See Settle.
var ErrUnknownOutcome = errors.New("the outcome of the write is unknown")

// Settle takes the results of Touch, Delete, Commit, DeleteObject or WriteSchema. If the outcome is
// unknown, it repeats the write with its idempotency key until it has a result. Otherwise it returns
// its arguments. A delete does this for the same client's earlier writes of its relationships. Call
// it before any other write that must not be overtaken, such as another process's revocation:
//
//	_, err := client.Settle(c.Touch(ctx, grant))
//
// Settle continues after the write's context has ended, for up to a minute or until the client is
// closed. It does not cancel the write: a nil error means that the write was applied.
//
// If the error still matches ErrUnknownOutcome, it can be settled again, until 90 s after the write
// began, or 9.5 minutes with WithIdempotencyKey. After any other error, the write is never applied,
// except for the part that ErrIncomplete and ErrNotCompared report. All this holds for as long as the
// cluster remembers the key.
func Settle(token Token, err error) (Token, error) {
	for e := err; e != nil; e = errors.Unwrap(e) { // errors.As would settle only one of several joined writes
		if unknown, ok := e.(*unknownOutcomeError); ok {
			return unknown.settle()
		}
	}
	return token, err
}

// unknownOutcomeError has the text and the status of its cause.
type unknownOutcomeError struct {
	cause  error
	settle func() (Token, error)
}

func (e *unknownOutcomeError) Error() string              { return e.cause.Error() }
func (e *unknownOutcomeError) Unwrap() error              { return e.cause }
func (e *unknownOutcomeError) Is(target error) bool       { return target == ErrUnknownOutcome }
func (e *unknownOutcomeError) GRPCStatus() *status.Status { return status.Convert(e.cause) }

func (w *keyedWrite) unknownOutcome(cause error) error {
	return &unknownOutcomeError{cause, func() (Token, error) { return w.settle(cause, settleTimeout) }}
}

// settle repeats w, which has failed with the error last, until it has a result or limit has passed.
func (w *keyedWrite) settle(last error, limit time.Duration) (Token, error) {
	limit = min(limit, time.Until(w.repeatUntil()))
	if w.tooOld() {
		return "", fmt.Errorf("%w, and it is too old to repeat, because the cluster may forget its key: %w", ErrUnknownOutcome, last)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(w.ctx), limit)
	defer cancel()
	var result written
	loop := retry.Loop{MaxWait: limit, Retryable: mayGetResult}
	err := loop.Run(ctx, func() error {
		round, cancel := context.WithTimeout(ctx, firstRoundTimeout<<min(loop.Failures(), 4))
		defer cancel()
		result, _, last = w.run(round)
		return last
	})
	if err == nil || refusedByLog(last) {
		w.client.open.record(w, false, last)
		return result.token, last
	}
	return "", w.unknownOutcome(fmt.Errorf("%w, because its repetition failed: %w", ErrUnknownOutcome, last))
}

// written is the response to a keyedWrite.
type written struct {
	token   Token
	deleted int
	kept    KeptBans
}

// keyedWrite is a request for one transaction. It does not change, so it can be sent again.
type keyedWrite struct {
	client *Client
	ctx    context.Context // has the idempotency key
	key    string
	began  time.Time
	send   func(context.Context, grpc.ClientConnInterface) (written, error)

	grants []Relationship // those that it creates or replaces
	size   int            // its updates, filters and guards
}

// write sends a request for one transaction with an idempotency key.
func (c *Client) write(ctx context.Context, send func(context.Context, grpc.ClientConnInterface) (written, error)) (written, error) {
	return c.start(ctx, &keyedWrite{send: send})
}

// start is write for a request that may have grants.
func (c *Client) start(ctx context.Context, w *keyedWrite) (written, error) {
	ctx, own, err := c.withKey(c.withAttribution(c.withOptOuts(ctx)))
	if err != nil {
		return written{}, err
	}
	w.client = c
	w.ctx = ctx
	w.key = idempotencyKey(ctx)
	w.began = time.Now()
	result, doubt, err := w.run(ctx)
	c.open.record(w, doubt, err)
	if err != nil && (doubt || own) && !refusedByLog(err) {
		err = w.unknownOutcome(err)
	}
	return result, err
}

// run sends the request with retries, and reports whether any attempt ended without a verdict.
func (w *keyedWrite) run(ctx context.Context) (result written, doubt bool, err error) {
	result, err = call(ctx, w.client, func(conn grpc.ClientConnInterface) (written, error) {
		active := ctx.Err() == nil
		result, err := w.send(ctx, conn)
		doubt = doubt || (active && lacksVerdict(err))
		return result, err
	})
	err = markDeleteError(err)
	if fellShort(err) {
		result = writtenBefore(err)
	}
	return result, doubt, err
}

// repeatUntil counts from the first attempt, because the log cannot have recorded the key earlier.
func (w *keyedWrite) repeatUntil() time.Time {
	lifetime := ownKeyLifetime
	if strings.HasPrefix(w.key, retry.AutomaticKeyPrefix) {
		lifetime = automaticKeyLifetime
	}
	return w.began.Add(lifetime - lifetimeMargin)
}

func (w *keyedWrite) tooOld() bool { return !time.Now().Before(w.repeatUntil()) }

// lacksVerdict includes the codes that gRPC gives to the failures of a proxy.
func lacksVerdict(err error) bool {
	switch status.Code(err) {
	case codes.Canceled, codes.DeadlineExceeded, codes.Unavailable, codes.Unknown, codes.Internal:
		return true
	}
	return false
}

// mayGetResult excludes CANCELLED, which is the error of a closed client.
func mayGetResult(err error) bool {
	return retryable(err) || (lacksVerdict(err) && status.Code(err) != codes.Canceled)
}

// refusedByLog recognizes the refusals that a write with a key can get only from the log. Others,
// such as an unknown relation or ErrWouldGrant, may come from the member that received the request.
// A delete that fell short counts if it has committed a transaction.
func refusedByLog(err error) bool {
	if fellShort(err) {
		return writtenBefore(err).token != ""
	}
	s := status.Convert(err)
	for _, d := range s.Details() {
		info, ok := d.(*errdetails.ErrorInfo)
		switch {
		case !ok:
		case info.Metadata["details_omitted"] != "", // a remembered refusal
			info.Metadata["guard_resource"] != "",
			info.Metadata["constraint_name"] != "" && s.Code() == codes.FailedPrecondition, // a schema's has another code
			info.Reason == v1.ErrorReason_ERROR_REASON_ATTEMPT_TO_RECREATE_RELATIONSHIP.String(),
			info.Reason == v1.ErrorReason_ERROR_REASON_TOO_MANY_RELATIONSHIPS_FOR_TRANSACTIONAL_DELETE.String():
			return true
		}
	}
	return false
}

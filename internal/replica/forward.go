package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
	"github.com/pemba-authz/pemba/internal/replica/internal/writegate"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// requestIDKey is the context key of a request id.
type requestIDKey struct{}

func withRequestID(ctx context.Context, id string) context.Context {
	if id == "" {
		return ctx
	}
	return context.WithValue(ctx, requestIDKey{}, id)
}

func requestIDOf(ctx context.Context) string {
	id, _ := ctx.Value(requestIDKey{}).(string)
	return id
}

// forwardTimeout bounds a forwarded proposal without a deadline. The leader may queue it for long,
// as it does its own, and a leader that is replaced or silent ends the call anyway. The bound keeps
// a retry within the time for which the machine recognizes it.
const forwardTimeout = retryFor / 2

// forward lets the leader propose a command, and waits until this node has applied
// it too.
func (r *Replica) forward(ctx context.Context, data []byte, w writegate.Write) (*applied, error) {
	h := r.timeline.Load()
	request := &peerv1.ProposeRequest{Cluster: h.Cluster, Epoch: h.LegacyEpoch(), History: h.Message(), Command: data, RequestId: requestIDOf(ctx)}
	answer, err := r.sendToLeader(ctx, request, batchable(w))
	if err == nil {
		err = faultError(answer.GetFault())
	}
	if err != nil {
		return nil, err
	}
	if answer.GetReadsWait() {
		r.reads.pressure.note()
	}
	a, err := decodeApplied(answer.GetApplied())
	if err != nil {
		return nil, &UnavailableError{Msg: "the leader's response cannot be decoded", MayApply: true, Err: err}
	}
	if a.refusal == nil && r.disk.Stall() == nil {
		// The write succeeded, even if this node does not apply it in time.
		_ = r.reads.await(ctx, a.outcome.Revision)
	}
	return a, nil
}

func (r *Replica) sendToLeader(ctx context.Context, request *peerv1.ProposeRequest, batchable bool) (*peerv1.ProposeResponse, error) {
	if batchable {
		member := r.forwarding.join(ctx, request)
		if member == nil {
			defer r.forwarding.ended()
		} else {
			answer, err := member.await()
			if !wasNotAdmitted(answer) {
				return answer, err
			}
			request = proto.CloneOf(request) // gRPC may still read a message that it has sent
			request.HoldUs = member.resendHold().Microseconds()
		}
	}
	if err := cmp.Or(ctx.Err(), r.delayedByPause(ctx)); err != nil {
		return nil, err
	}
	call, release := r.progress.untilFailover(ctx)
	defer release()
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		call, cancel = context.WithTimeout(call, forwardTimeout)
		defer cancel()
	}
	peer, err := r.node.toLeader()
	if err != nil {
		return nil, err
	}
	r.forwarded.Add(1)
	answer, err := peer.Propose(call, request)
	if err != nil {
		return nil, unreachable(ctx, err, true)
	}
	return answer, nil
}

// unreachable converts the error of a call to the leader.
func unreachable(ctx context.Context, err error, mayApply bool) error {
	if ctx.Err() != nil && !mayApply {
		return ctx.Err()
	}
	return &UnavailableError{Msg: "the leader did not respond", MayApply: mayApply, RetryAfter: 100 * time.Millisecond, Err: replicaerr.OfCall(err, "", 0)}
}

// faultOf encodes an error for another member.
func (r *Replica) faultOf(err error) *peerv1.Fault {
	if err == nil {
		return nil
	}
	f := &peerv1.Fault{Kind: peerv1.Fault_ENCODED_ERROR, Message: err.Error()}
	var gone *UnavailableError
	switch {
	case errors.As(err, &gone) && !gone.MayApply && (errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipTransferInProgress)):
		f.Kind = peerv1.Fault_NOT_LEADER
		f.Leader, f.LeaderAddress = r.node.leader()
	case errors.As(err, &gone):
		f.Kind = peerv1.Fault_UNAVAILABLE
		f.MayApply = gone.MayApply
		f.RetryAfterMs = gone.RetryAfter.Milliseconds()
		f.Message = gone.Msg
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded), errors.Is(err, ErrClosed):
		f.Kind = peerv1.Fault_UNAVAILABLE
	default:
		text, fault := encodeRefusal(err)
		if fault != nil {
			f.Kind = peerv1.Fault_TEXT_ERROR
		}
		f.Refusal = text
	}
	return f
}

// faultError decodes the error of another member; nil if there is none.
func faultError(f *peerv1.Fault) error {
	switch f.GetKind() {
	case peerv1.Fault_UNSPECIFIED:
		if f == nil {
			return nil
		}
	case peerv1.Fault_NOT_LEADER:
		return &UnavailableError{Msg: "the contacted member is no longer the leader", RetryAfter: 100 * time.Millisecond, Err: raft.ErrNotLeader}
	case peerv1.Fault_UNAVAILABLE:
		return &UnavailableError{Msg: f.GetMessage(), MayApply: f.GetMayApply(), RetryAfter: time.Duration(f.GetRetryAfterMs()) * time.Millisecond}
	case peerv1.Fault_ENCODED_ERROR:
		err, fault := decodeRefusal(f.GetRefusal())
		if fault == nil && err != nil {
			return err
		}
	}
	return &ClusterError{Fault: ClusterState, Msg: f.GetMessage()}
}

// encodeApplied encodes the result of a command for its proposer.
func encodeApplied(a *applied) ([]byte, error) {
	e := &encoder{}
	e.Bool(a.repeated)
	e.result(&a.outcome, a.refusal)
	return e.Buf, e.Err
}

func decodeApplied(data []byte) (*applied, error) {
	d := newDecoder(data)
	a := &applied{repeated: d.Bool()}
	a.outcome, a.refusal = d.result()
	if d.Err == nil && len(d.Rest) > 0 {
		d.Fail("%d trailing bytes", len(d.Rest))
	}
	if d.Err != nil {
		return nil, fmt.Errorf("the result of a command is malformed: %w", d.Err)
	}
	return a, nil
}

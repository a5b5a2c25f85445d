package replica

import (
	"context"
	"sync"
	"time"

	"github.com/pemba-authz/pemba/internal/replica/internal/writegate"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// batchedCommand is a valid command of a follower's batch.
type batchedCommand struct {
	position int // in the batch
	data     []byte
	write    writegate.Write

	ticket *writegate.Ticket // nil unless it was admitted at once
	entry  *pendingEntry     // likewise
}

// ProposeBatch implements peerv1.PeerServiceServer. forward_batches.go has the protocol.
func (s service) ProposeBatch(ctx context.Context, batch *peerv1.ProposeBatchRequest) (*peerv1.ProposeBatchResponse, error) {
	ctx = WithArrival(ctx)
	if wait := batch.GetMaxWaitUs(); wait > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(wait)*time.Microsecond)
		defer cancel()
	}
	responses := make([]*peerv1.ProposeResponse, len(batch.GetRequests()))
	commands := make([]batchedCommand, 0, len(responses))
	for i, request := range batch.GetRequests() {
		w, err := s.accept(ctx, request)
		if err != nil {
			responses[i] = s.response(nil, err)
			continue
		}
		commands = append(commands, batchedCommand{position: i, data: request.GetCommand(), write: w})
	}
	appended := s.r.appendAtOnce(ctx, commands)
	var waiting sync.WaitGroup
	for _, c := range commands[appended:] {
		waiting.Go(func() { responses[c.position] = s.response(s.r.appendAdmitted(ctx, c.data, c.write)) })
	}
	for _, c := range commands[:appended] {
		a, err := s.r.awaitEntry(c.entry)
		if err != nil {
			c.ticket.Failed()
		} else {
			c.ticket.Done(a.took, retainedBytes(c.write.Kind, len(c.data), a))
		}
		responses[c.position] = s.response(a, err)
	}
	waiting.Wait()
	return &peerv1.ProposeBatchResponse{Responses: responses}, nil
}

// appendAtOnce appends the commands before the first that has to wait, and returns their number.
// They share a round, and need no goroutines.
func (r *Replica) appendAtOnce(ctx context.Context, commands []batchedCommand) int {
	now, undisputed := r.clock.undisputedTime()
	if !undisputed || r.stuck() != nil {
		return 0
	}
	entries := make([]*writegate.Entry, 0, len(commands))
	for i := range commands {
		c := &commands[i]
		c.ticket = r.admission.gate.TryAdmit(c.write)
		if c.ticket == nil {
			break
		}
		stamp(c.data, now)
		c.entry = r.newPendingEntry(ctx, c.data, c.write.Kind)
		entries = append(entries, &c.entry.Entry)
	}
	r.admission.gate.Append(entries...)
	return len(entries)
}

package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/pemba-authz/pemba/engine"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// ReplaceCall is one call of ReplaceRelationships or, as a dry run, of PlanReplacement.
type ReplaceCall struct {
	Options  *pembav1.ReplaceOptions
	DryRun   bool
	Input    iter.Seq2[engine.Relationship, error] // must not block, because the server ends an idle stream
	Response func(*pembav1.ReplaceResponse)        // sees every response after the input
}

// Replace returns the last response, even after an error. It is nil if the input was not sent
// completely, in which case nothing was written.
func (c *Client) Replace(ctx context.Context, call ReplaceCall) (*pembav1.ReplaceResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	open := c.Transactions.ReplaceRelationships
	if call.DryRun {
		open = c.Transactions.PlanReplacement
	}
	stream, err := open(ctx)
	if err != nil {
		return nil, err
	}
	_ = stream.Send(&pembav1.ReplaceRequest{Options: call.Options}) // Recv has the reason
	last, err := stream.Recv()
	if err != nil {
		return nil, err
	}
	if err := sendReplacement(stream, call.Input); err != nil {
		return nil, err
	}
	for {
		next, err := stream.Recv()
		switch {
		case err == nil:
			last = next
			call.Response(next)
		case last.Complete || last.NeedsConfirmation:
			return last, nil
		case errors.Is(err, io.EOF):
			return last, io.ErrUnexpectedEOF
		default:
			return last, err
		}
	}
}

func sendReplacement(stream pembav1.TransactionService_ReplaceRelationshipsClient, input iter.Seq2[engine.Relationship, error]) error {
	next := &pembav1.ReplaceRequest{}
	size := 0
	flush := func() error {
		err := stream.Send(next)
		if errors.Is(err, io.EOF) { // the server has ended the stream
			_, reason := stream.Recv()
			return cmp.Or(reason, io.ErrUnexpectedEOF)
		}
		next = &pembav1.ReplaceRequest{}
		size = 0
		return err
	}
	for r, err := range input {
		if err != nil {
			return err
		}
		m, err := WireRelationship(r)
		if err != nil {
			return fmt.Errorf("%s: %w", r, err)
		}
		next.Relationships = append(next.Relationships, m)
		size += m.SizeVT()
		if size >= bulkMessageBytes {
			if err := flush(); err != nil {
				return err
			}
		}
	}
	next.End = true
	if err := flush(); err != nil {
		return err
	}
	return stream.CloseSend()
}

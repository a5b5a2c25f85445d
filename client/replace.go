package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Replacement is the wanted state of all relationships that match any of its filters.
type Replacement struct {
	Filters []Filter // 1 to 100

	// Relationships is read once, and may have any length. Each must match a filter. If it yields
	// an error, nothing is written.
	Relationships iter.Seq2[Relationship, error]

	AllowEmpty bool   // accept an input without relationships, which deletes all matches
	DryRun     bool   // only report the difference
	Digest     string // if set, fail with ABORTED rather than write another difference than this one
}

// Replaced is what a Replacement has written or, in a dry run, would write.
type Replaced struct {
	Added, Changed, Deleted int
	Digest                  string // identifies the difference
	Token                   Token
}

// replaceMessageBytes stays below 32 KiB, above which gRPC takes a buffer of 1 MiB.
const replaceMessageBytes = 28 << 10

type replaceStream = pembav1.TransactionService_ReplaceRelationshipsClient

// Replace writes the difference between the stored and the wanted relationships: atomically if it
// fits one transaction, and otherwise in an order that grants no extra access. After an error, a
// part may have been written; call it again to finish.
func (c *Client) Replace(ctx context.Context, r Replacement) (Replaced, error) {
	open := c.coveredWrites(ctx, func(grant Relationship) bool { return matchesAny(r.Filters, grant) })
	if len(open) == 0 || r.DryRun {
		return c.replace(ctx, r)
	}
	r.Relationships = replayable(r.Relationships)
	first, err := c.replace(ctx, r)
	r.Digest = "" // it identifies the first difference
	return deleteAgain(ctx, open, first, err, func(ctx context.Context) (Replaced, error) {
		second, err := c.replace(ctx, r)
		both := first // the second only reverts the settled writes
		both.Token = second.Token
		return both, err
	})
}

// replayable returns a sequence that yields input, and from then on a copy of it.
func replayable(input iter.Seq2[Relationship, error]) iter.Seq2[Relationship, error] {
	var read []Relationship
	return func(yield func(Relationship, error) bool) {
		for _, r := range read {
			if !yield(r, nil) {
				return
			}
		}
		if input == nil {
			return
		}
		for r, err := range input {
			if !yield(r, err) {
				return
			}
			r.Context = maps.Clone(r.Context) // the input may reuse it
			read = append(read, r)
		}
		input = nil
	}
}

func (c *Client) replace(ctx context.Context, r Replacement) (Replaced, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := c.startReplace(ctx, r)
	if err != nil {
		return Replaced{}, err
	}
	if err := r.send(stream); err != nil {
		return Replaced{}, err
	}
	last := &pembav1.ReplaceResponse{}
	for {
		next, err := stream.Recv()
		switch {
		case err == nil:
			last = next
			continue
		case last.Complete:
			err = nil
		case errors.Is(err, io.EOF):
			err = status.Error(codes.Unavailable, "the response ended before the replacement was complete")
		}
		counts := last.Written
		if r.DryRun {
			counts = last.Difference
		}
		return Replaced{
			Added: int(counts.GetAdded()), Changed: int(counts.GetChanged()), Deleted: int(counts.GetDeleted()),
			Digest: last.Digest, Token: Token(last.Token.GetToken()),
		}, err
	}
}

// startReplace is the only step that is retried, because the input cannot be read again.
func (c *Client) startReplace(ctx context.Context, r Replacement) (replaceStream, error) {
	options := &pembav1.ReplaceOptions{AllowEmpty: r.AllowEmpty, AllowDeletes: true, ExpectedDigest: r.Digest}
	for i, f := range r.Filters {
		filter, err := f.message()
		if err != nil {
			return nil, fmt.Errorf("filter %d: %w", i, err)
		}
		options.Filters = append(options.Filters, filter)
	}
	ctx = c.withAttribution(ctx)
	return call(ctx, c, func(conn grpc.ClientConnInterface) (replaceStream, error) {
		service := pembav1.NewTransactionServiceClient(conn)
		open := service.ReplaceRelationships
		if r.DryRun {
			open = service.PlanReplacement
		}
		stream, err := open(ctx)
		if err != nil {
			return nil, err
		}
		_ = stream.Send(&pembav1.ReplaceRequest{Options: options}) // Recv has the reason
		_, err = stream.Recv()
		return stream, err
	})
}

// send returns nil if the server has ended the stream, because Recv then has the reason.
func (r Replacement) send(stream replaceStream) error {
	input := r.Relationships
	if input == nil {
		input = func(func(Relationship, error) bool) {}
	}
	next := &pembav1.ReplaceRequest{}
	var count, size int
	for relationship, err := range input {
		if err != nil {
			return err
		}
		m, err := relationship.message()
		if err != nil {
			return fmt.Errorf("relationship %d: %w", count, err)
		}
		next.Relationships = append(next.Relationships, m)
		count++
		size += m.SizeVT()
		if size < replaceMessageBytes {
			continue
		}
		if err := stream.Send(next); err != nil {
			return unlessEOF(err)
		}
		next = &pembav1.ReplaceRequest{}
		size = 0
	}
	next.End = true
	if err := stream.Send(next); err != nil {
		return unlessEOF(err)
	}
	return stream.CloseSend()
}

func unlessEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

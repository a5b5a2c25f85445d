package client

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// CascadeResult describes what DeleteCascade has done. After a lost connection, Deleted may lack
// the transaction that was in progress. If that completed the cascade, Revisions is empty.
type CascadeResult struct {
	Deleted   int               // relationships
	Objects   map[string]uint64 // to delete when the call began, by type
	Kept      map[string]uint64 // objects that also belong to a surviving parent, by type
	Revisions []uint64          // to undo it, including those of interrupted calls; nil after an error
	Token     Token
}

// DeleteCascade deletes o and, recursively, the objects that belong only to deleted ones through
// the relations, such as "document#tenant". A large cascade takes several transactions in a safe
// order. If it fails, the result says what was deleted, and the same call finishes it.
func (c *Client) DeleteCascade(ctx context.Context, o Object, relations ...string) (result CascadeResult, _ error) {
	object, err := o.message()
	if err != nil {
		return result, err
	}
	request := &pembav1.DeleteCascadeRequest{Cascade: &pembav1.Cascade{Object: object, Relations: relations}}
	token, err := call(ctx, c, func(conn grpc.ClientConnInterface) (Token, error) {
		stream, err := pembav1.NewTransactionServiceClient(conn).DeleteCascade(ctx, request)
		if err != nil {
			return "", err
		}
		return result.receive(stream)
	})
	result.Token = token
	if err != nil { // the last one may be missing, and an undo without it could restore grants without bans
		result.Revisions = nil
	}
	return result, err
}

// receive adds the responses of one attempt.
func (result *CascadeResult) receive(stream pembav1.TransactionService_DeleteCascadeClient) (token Token, _ error) {
	earlier := result.Deleted
	for first := true; ; first = false {
		r, err := stream.Recv()
		switch {
		case token != "":
			return token, nil
		case errors.Is(err, io.EOF):
			return "", status.Error(codes.Unavailable, "the response ended early")
		case err != nil:
			return "", err
		}
		result.Deleted = earlier + int(r.Deleted)
		if r.Plan != nil && result.Objects == nil {
			result.Objects = r.Plan.Objects
			result.Kept = r.Plan.Kept
		}
		if first {
			result.Revisions = r.Plan.GetEarlierRevisions() // an earlier attempt may have missed one
		}
		if r.Revision != 0 {
			result.Revisions = append(result.Revisions, r.Revision)
		}
		token = Token(r.GetDeletedAt().GetToken())
	}
}

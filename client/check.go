package client

import (
	"context"
	"errors"
	"fmt"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// ErrMissingContext means that a result depends on a caveat parameter that was not supplied.
var ErrMissingContext = errors.New("missing caveat context")

// Allowed evaluates q. The result is false whenever there is an error.
func (c *Client) Allowed(ctx context.Context, q Query) (bool, error) {
	m, err := q.message()
	if err != nil {
		return false, err
	}
	answer, err := call(ctx, c, func(conn grpc.ClientConnInterface) (*v1.CheckPermissionResponse, error) {
		return v1.NewPermissionsServiceClient(conn).CheckPermission(ctx, &v1.CheckPermissionRequest{
			Consistency: c.token.consistency(), Resource: m.Resource, Permission: m.Permission, Subject: m.Subject, Context: m.Context,
		})
	})
	if err != nil {
		return false, err
	}
	return allowed(answer.Permissionship, answer.PartialCaveatInfo)
}

// AllowedEach evaluates up to 10,000 queries at one revision. If one fails, there are no results.
func (c *Client) AllowedEach(ctx context.Context, queries ...Query) ([]bool, error) {
	if len(queries) == 0 {
		return nil, nil
	}
	request := &v1.CheckBulkPermissionsRequest{Consistency: c.token.consistency()}
	for i, q := range queries {
		item, err := q.message()
		if err != nil {
			return nil, fmt.Errorf("query %d: %w", i, err)
		}
		request.Items = append(request.Items, item)
	}
	return call(ctx, c, func(conn grpc.ClientConnInterface) ([]bool, error) {
		answer, err := v1.NewPermissionsServiceClient(conn).CheckBulkPermissions(ctx, request)
		if err != nil {
			return nil, err
		}
		if len(answer.Pairs) != len(queries) {
			return nil, status.Errorf(codes.Internal, "the server answered %d of %d queries", len(answer.Pairs), len(queries))
		}
		results := make([]bool, len(queries))
		for i, pair := range answer.Pairs {
			if err = status.ErrorProto(pair.GetError()); err == nil {
				results[i], err = allowed(pair.GetItem().GetPermissionship(), pair.GetItem().GetPartialCaveatInfo())
			}
			if err != nil {
				return nil, fmt.Errorf("query %d: %w", i, err)
			}
		}
		return results, nil
	})
}

func allowed(p v1.CheckPermissionResponse_Permissionship, info *v1.PartialCaveatInfo) (bool, error) {
	if p == v1.CheckPermissionResponse_PERMISSIONSHIP_CONDITIONAL_PERMISSION {
		return false, missingContext(info)
	}
	return p == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION, nil
}

func missingContext(info *v1.PartialCaveatInfo) error {
	return fmt.Errorf("%w: %s", ErrMissingContext, strings.Join(info.GetMissingRequiredContext(), ", "))
}

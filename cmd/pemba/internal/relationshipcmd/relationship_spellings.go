package relationshipcmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
)

// An id prefix matches plain and encoded ids, but in the API it is literal. A request that takes
// several filters gets one for each spelling. The others get headers.EncodedIDs, which a
// proxy may drop, so the response must confirm it.

// spellings returns f, followed by a filter for the encoded form of its id prefix if it needs one.
// The ids of a store are not encoded.
func spellings(f *v1.RelationshipFilter, inStore bool) []*v1.RelationshipFilter {
	filters := []*v1.RelationshipFilter{f}
	if inStore {
		return filters
	}
	for _, prefix := range objectid.Prefix(f.GetOptionalResourceIdPrefix()).Spellings()[1:] {
		encoded := proto.CloneOf(f)
		encoded.OptionalResourceIdPrefix = prefix
		filters = append(filters, encoded)
	}
	return filters
}

// withEncodedIDs asks the server to match both spellings of f.
func withEncodedIDs(ctx context.Context, f *v1.RelationshipFilter, inStore bool) context.Context {
	if len(spellings(f, inStore)) == 1 {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, headers.EncodedIDs, "true")
}

// ignoredEncodedIDs reports whether the response header of a call lacks the confirmation of withEncodedIDs.
func ignoredEncodedIDs(ctx context.Context, response metadata.MD) bool {
	request, _ := metadata.FromOutgoingContext(ctx)
	return len(request.Get(headers.EncodedIDs)) > 0 && len(response.Get(headers.EncodedIDs)) == 0
}

// confirmedEncodedIDs fails if a server ignored withEncodedIDs.
func confirmedEncodedIDs(ctx context.Context, response metadata.MD) error {
	if ignoredEncodedIDs(ctx, response) {
		return cli.Refusedf("the encoded ids (=_…) that have the id prefix would be missed: let proxies pass the header %s, or use a filter without %%", headers.EncodedIDs)
	}
	return nil
}

// hasMatch reports whether a relationship matches f, whose id prefix is literal.
func hasMatch(ctx context.Context, cl *cli.Client, f *v1.RelationshipFilter) (bool, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := cl.Permissions.ReadRelationships(ctx, &v1.ReadRelationshipsRequest{
		Consistency: cli.ConsistencyAt(""), RelationshipFilter: f, OptionalLimit: 1,
	})
	if err != nil {
		return false, err
	}
	_, err = stream.Recv()
	if errors.Is(err, io.EOF) {
		return false, nil
	}
	return err == nil, err
}

// checkLiteralDelete refuses a delete that would leave encoded ids, because a proxy has dropped headers.EncodedIDs.
// A second delete is no remedy: the first could remove a ban, and leave the grant that it overrides.
func checkLiteralDelete(ctx context.Context, cl *cli.Client, f filter) error {
	for _, encoded := range spellings(f.RelationshipFilter, false)[1:] {
		found, err := hasMatch(ctx, cl, encoded)
		if err != nil {
			return err
		}
		if found {
			return cli.Refusedf("%s matches encoded ids (%s…), which would be left; nothing was deleted: let proxies pass the header %s",
				f.text, encoded.OptionalResourceIdPrefix, headers.EncodedIDs)
		}
	}
	return nil
}

// spellPreconditions makes the id prefixes of preconditions cover both spellings. The API has no
// "or", so --must-match gets a spelling that matches now, which the write then checks atomically.
func spellPreconditions(ctx context.Context, cl *cli.Client, conditions []*v1.Precondition) ([]*v1.Precondition, error) {
	var all []*v1.Precondition
	for _, p := range conditions {
		filters := spellings(p.Filter, false)
		if p.Operation == v1.Precondition_OPERATION_MUST_MATCH && len(filters) > 1 {
			f, err := matchingSpelling(ctx, cl, filters)
			if err != nil {
				return nil, fmt.Errorf("--must-match: %w", err)
			}
			filters = []*v1.RelationshipFilter{f}
		}
		for _, f := range filters {
			all = append(all, &v1.Precondition{Operation: p.Operation, Filter: f})
		}
	}
	return all, nil
}

// matchingSpelling returns the first filter that has a match, or else the first.
func matchingSpelling(ctx context.Context, cl *cli.Client, filters []*v1.RelationshipFilter) (*v1.RelationshipFilter, error) {
	for _, f := range filters {
		if found, err := hasMatch(ctx, cl, f); found || err != nil {
			return f, err
		}
	}
	return filters[0], nil
}

package apiconv

import (
	"context"
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
	"github.com/pemba-authz/pemba/internal/store"
)

// Header returns the first value of a request header, or "" if it is missing.
func Header(ctx context.Context, key string) string {
	if values := headers.Values(ctx, key); len(values) > 0 {
		return values[0]
	}
	return ""
}

// MaxIdempotencyKey is the largest length of an idempotency key in bytes.
const MaxIdempotencyKey = 128

// IDPrefix returns the prefix to which a request restricts its lookup, or "".
func IDPrefix(ctx context.Context) (objectid.Prefix, error) {
	if n := len(headers.Values(ctx, headers.IDPrefix)); n > 1 {
		return "", Invalid("the header %s has %d values; send one", headers.IDPrefix, n)
	}
	prefix := objectid.Prefix(Header(ctx, headers.IDPrefix))
	if err := prefix.Check(); err != nil {
		return "", Invalid("the header %s: %w", headers.IDPrefix, err)
	}
	return prefix, nil
}

// Spellings returns the disjoint filters that f stands for: f itself and, if the request has
// headers.EncodedIDs, one for the encoded form of its id prefix. It confirms that header, so
// a stream must call it before the first response.
func Spellings(ctx context.Context, f store.Filter) ([]store.Filter, error) {
	values := headers.Values(ctx, headers.EncodedIDs)
	if len(values) == 0 {
		return []store.Filter{f}, nil
	}
	if len(values) > 1 || values[0] != "true" {
		return nil, Invalid(`the header %s has the values %.80q; send "true" once, or omit it`, headers.EncodedIDs, values)
	}
	_ = grpc.SetHeader(ctx, metadata.Pairs(headers.EncodedIDs, "true")) // it fails if the caller has left, or already has the header
	if f.Namespace != "" {                                              // the ids of OpenFGA stores are not encoded
		return []store.Filter{f}, nil
	}
	var filters []store.Filter
	for _, prefix := range objectid.Prefix(f.ResourceIDPrefix).Spellings() {
		f.ResourceIDPrefix = prefix
		filters = append(filters, f)
	}
	return filters, nil
}

// ReportDeleted answers headers.CountDeleted.
func ReportDeleted(ctx context.Context, count int) {
	if Header(ctx, headers.CountDeleted) == "true" {
		_ = grpc.SetHeader(ctx, metadata.Pairs(headers.CountDeleted, strconv.Itoa(count))) // it fails if the caller has left
	}
}

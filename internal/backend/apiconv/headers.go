package apiconv

import (
	"context"
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
	"github.com/pemba-authz/pemba/internal/store"
)

// AtLeastHeader holds a revision: the answer must be at least as new.
const AtLeastHeader = "pemba-at-least"

// AtHeader selects an earlier state of a store. The response confirms it with the revision number.
const AtHeader = "pemba-at"

// WhereHeader is the filter of a store's list of objects. The response confirms it.
const WhereHeader = "pemba-where"

// LimitHeader is the size of a page of a store's list.
const LimitHeader = "pemba-limit"

// RetentionHeader, in the response of a watch, has the seconds for which tokens stay valid.
const RetentionHeader = "pemba-retention"

// ForwardedFor is the header with the address that a request came from.
const ForwardedFor = "x-forwarded-for"

// BackupHeader marks an export as part of a backup. It then includes relationships that have
// expired only by a clock that may be wrong.
const BackupHeader = "pemba-backup"

// Header returns the first value of a request header, or "" if it is missing.
func Header(ctx context.Context, key string) string {
	if values := headers.Values(ctx, key); len(values) > 0 {
		return values[0]
	}
	return ""
}

// IdempotencyKey is the request header with a key for a write. If the client sends
// the write again with the same key, it is not written twice.
const IdempotencyKey = "idempotency-key"

// MaxIdempotencyKey is the largest length of an idempotency key in bytes.
const MaxIdempotencyKey = 128

// SuspendHeader lets a large change suspend permissions ("true"), or a schema write end that ("end").
const SuspendHeader = "pemba-suspend"

// UnorderedHeader lets a large change that has no safe order proceed without one ("true").
const UnorderedHeader = "pemba-unordered"

// IDPrefix returns the prefix to which a request restricts its lookup, or "".
func IDPrefix(ctx context.Context) (objectid.Prefix, error) {
	if n := len(headers.Values(ctx, objectid.PrefixHeader)); n > 1 {
		return "", Invalid("the header %s has %d values; send one", objectid.PrefixHeader, n)
	}
	prefix := objectid.Prefix(Header(ctx, objectid.PrefixHeader))
	if err := prefix.Check(); err != nil {
		return "", Invalid("the header %s: %w", objectid.PrefixHeader, err)
	}
	return prefix, nil
}

// Spellings returns the disjoint filters that f stands for: f itself and, if the request has
// objectid.EncodedHeader, one for the encoded form of its id prefix. It confirms that header, so
// a stream must call it before the first response.
func Spellings(ctx context.Context, f store.Filter) ([]store.Filter, error) {
	values := headers.Values(ctx, objectid.EncodedHeader)
	if len(values) == 0 {
		return []store.Filter{f}, nil
	}
	if len(values) > 1 || values[0] != "true" {
		return nil, Invalid(`the header %s has the values %.80q; send "true" once, or omit it`, objectid.EncodedHeader, values)
	}
	_ = grpc.SetHeader(ctx, metadata.Pairs(objectid.EncodedHeader, "true")) // it fails if the caller has left, or already has the header
	if f.Namespace != "" {                                                  // the ids of OpenFGA stores are not encoded
		return []store.Filter{f}, nil
	}
	var filters []store.Filter
	for _, prefix := range objectid.Prefix(f.ResourceIDPrefix).Spellings() {
		f.ResourceIDPrefix = prefix
		filters = append(filters, f)
	}
	return filters, nil
}

// ReportDeleted answers relproto.DeletedHeader.
func ReportDeleted(ctx context.Context, count int) {
	if Header(ctx, relproto.DeletedHeader) == "true" {
		_ = grpc.SetHeader(ctx, metadata.Pairs(relproto.DeletedHeader, strconv.Itoa(count))) // it fails if the caller has left
	}
}

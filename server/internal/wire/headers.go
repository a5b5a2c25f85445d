package wire

import (
	"context"

	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/idprefix"
)

// AtLeastHeader holds a revision: the answer must be at least as new.
const AtLeastHeader = "pemba-at-least"

// ForwardedFor is the header with the address that a request came from.
const ForwardedFor = "x-forwarded-for"

// BackupHeader marks an export as part of a backup. It then includes relationships that have
// expired only by a clock that may be wrong.
const BackupHeader = "pemba-backup"

// Header returns the first value of a request header, or "" if it is missing.
func Header(ctx context.Context, key string) string {
	if values := metadata.ValueFromIncomingContext(ctx, key); len(values) > 0 {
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

// IDPrefix returns the prefix to which a request restricts its lookup, or "".
func IDPrefix(ctx context.Context) (idprefix.Prefix, error) {
	if n := len(metadata.ValueFromIncomingContext(ctx, idprefix.Header)); n > 1 {
		return "", Invalid("the header %s has %d values; send one", idprefix.Header, n)
	}
	prefix := idprefix.Prefix(Header(ctx, idprefix.Header))
	if err := prefix.Check(); err != nil {
		return "", Invalid("the header %s: %w", idprefix.Header, err)
	}
	return prefix, nil
}

// Package openfga carries the idempotency key of a store's transaction from package openfga to its
// host. The header cannot serve, because one call may propose several transactions.
package openfga

import "context"

type idempotencyContextKey struct{}

// With returns a context whose transactions have the key; "" removes it.
func WithIdempotencyKey(ctx context.Context, key string) context.Context {
	return context.WithValue(ctx, idempotencyContextKey{}, key)
}

// Of returns the key of a context, or "".
func IdempotencyKey(ctx context.Context) string {
	key, _ := ctx.Value(idempotencyContextKey{}).(string)
	return key
}

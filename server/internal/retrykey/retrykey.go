// Package retrykey carries the idempotency key of a store's transaction from package openfga to its
// host. The header cannot serve, because one call may propose several transactions.
package retrykey

import "context"

type contextKey struct{}

// With returns a context whose transactions have the key; "" removes it.
func With(ctx context.Context, key string) context.Context {
	return context.WithValue(ctx, contextKey{}, key)
}

// Of returns the key of a context, or "".
func Of(ctx context.Context) string {
	key, _ := ctx.Value(contextKey{}).(string)
	return key
}

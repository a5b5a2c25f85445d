package throttle

import "context"

type exemptKey struct{}

// Exempt returns a context for an in-process call that costs no rate, because it only
// authenticates the sender of a request that was already refused.
func Exempt(ctx context.Context) context.Context { return context.WithValue(ctx, exemptKey{}, true) }

// IsExempt reports whether ctx derives from a result of Exempt.
func IsExempt(ctx context.Context) bool { return ctx.Value(exemptKey{}) != nil }

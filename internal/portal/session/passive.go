package session

import "context"

type passiveKey struct{}

// Passive returns a context for checking a credential again without its holder's doing,
// as for an open stream. Such a check does not postpone the idle timeout and writes no
// audit record.
func Passive(ctx context.Context) context.Context {
	return context.WithValue(ctx, passiveKey{}, true)
}

// IsPassive reports whether ctx derives from Passive.
func IsPassive(ctx context.Context) bool { return ctx.Value(passiveKey{}) != nil }

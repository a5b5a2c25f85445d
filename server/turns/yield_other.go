//go:build !linux

package turns

// yieldCore does nothing, because it was only measured to help on Linux.
func yieldCore() {}

//go:build !linux

package cpushare

// yieldCore does nothing, because it was only measured to help on Linux.
func yieldCore() {}

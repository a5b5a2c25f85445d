//go:build !unix

package bench_test

import "time"

// cpuTime is not supported on this system.
func cpuTime() time.Duration { return 0 }

// peakMB is not supported on this system.
func peakMB() float64 { return 0 }

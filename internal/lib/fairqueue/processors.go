package fairqueue

import "github.com/pemba-authz/pemba/internal/lib/cpushare"

// Spare gives Go more processors than the machine has while long calls or background work
// run, so that a new short call finds an idle one. It affects the whole process, and a program
// must call it before New.
func Spare() { cpushare.EnableSpare() }

// Processors returns the number of processors for calls.
func Processors() int { return cpushare.Cores() }

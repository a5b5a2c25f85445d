//go:build !unix

package testenv

import "os/exec"

// Bind does nothing on a system without process groups. Elsewhere, it makes the command end with
// the test binary.
func Bind(*exec.Cmd) {}

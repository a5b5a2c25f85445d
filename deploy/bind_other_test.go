//go:build !linux

package deploy

import "os/exec"

// bind does nothing: only Linux can signal a process when its parent ends.
func bind(*exec.Cmd) {}

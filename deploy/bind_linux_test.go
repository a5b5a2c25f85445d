package deploy

import (
	"os/exec"
	"syscall"
)

// bind makes a server end with the test binary, even if that is killed or times out. This module
// cannot import testenv.Bind. Pdeathsig is enough here, because the servers neither fork nor
// change their user, and no test locks the thread that starts them.
func bind(c *exec.Cmd) {
	c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}

//go:build unix

package testenv

import (
	"fmt"
	"os/exec"
	"sync"
	"syscall"
)

// Bind makes cmd and its descendants end with the test binary, even if that is killed or times
// out, when no cleanup runs. Call it before cmd starts, and after setting cmd.SysProcAttr. If it
// fails, so does cmd.Start.
//
// The command joins a process group that all bound commands share. With Setpgid, it gets a group
// of its own, which SysProcAttr.Pgid then names. A daemon that leaves its group is not reached, so
// run servers in the foreground.
//
// Linux's Pdeathsig would not do: it fires when the starting thread ends, is cleared by a change
// of user, and does not reach grandchildren.
func Bind(cmd *exec.Cmd) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	group := sharedGroup
	if cmd.SysProcAttr.Setpgid {
		group = newGroup
	}
	id, err := group()
	if err != nil {
		cmd.Err = fmt.Errorf("binding %s to the test binary: %w", cmd.Path, err)
		return
	}
	cmd.SysProcAttr.Setpgid = true
	cmd.SysProcAttr.Pgid = id
}

var sharedGroup = sync.OnceValues(newGroup)

// groupLeader kills its group when its input ends. It ignores the signals that a group may
// receive earlier, such as the hangup for an orphaned group with a stopped member.
const groupLeader = `trap '' HUP INT TERM; echo; read -r line; kill -s KILL 0`

// newGroup starts a process group whose leader reads from a pipe that only this process holds.
func newGroup() (int, error) {
	leader := exec.Command("/bin/sh", "-c", groupLeader)
	leader.Dir = "/" // it outlives the directory of a test
	leader.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if _, err := leader.StdinPipe(); err != nil {
		return 0, err
	}
	ready, err := leader.StdoutPipe()
	if err != nil {
		return 0, err
	}
	if err := leader.Start(); err != nil {
		return 0, err
	}
	_, err = ready.Read(make([]byte, 1))
	// Waiting also keeps the garbage collector from closing the pipe.
	go func() { _ = leader.Wait() }()
	return leader.Process.Pid, err
}

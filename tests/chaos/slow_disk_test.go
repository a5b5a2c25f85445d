//go:build linux

package chaos

import (
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// slowDisk delays every sync of a process, whichever package or library makes it. A seccomp
// filter suspends these system calls until the test lets them continue, so the program needs no
// patch. It requires Linux 5.19, but no privileges.
type slowDisk struct {
	latency     atomic.Int64 // added to each sync, in nanoseconds
	pausedUntil atomic.Int64 // in Unix nanoseconds
	delayed     atomic.Int64 // syncs so far
}

var syncCalls = []uint32{unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_MSYNC, unix.SYS_SYNCFS}

// The kernel's struct seccomp_notif and struct seccomp_notif_resp.
type (
	suspendedCall struct {
		id uint64
		_  [72]byte
	}
	callVerdict struct {
		id    uint64
		_     [12]byte
		flags uint32
	}
)

// start starts cmd on the disk. The caller must close ended when the process has ended.
func (d *slowDisk) start(cmd *exec.Cmd, ended <-chan struct{}) error {
	started := make(chan error)
	go func() {
		// The process inherits the filter of this thread. A filter cannot be removed, so the thread
		// stays locked and ends with the goroutine.
		runtime.LockOSThread()
		listener, err := suspendSyncs()
		if err != nil {
			started <- fmt.Errorf("installing a seccomp filter, which requires Linux 5.19: %w", err)
			return
		}
		defer func() { _ = unix.Close(listener) }()
		err = cmd.Start()
		started <- err
		if err == nil {
			d.serve(listener, ended)
		}
	}()
	return <-started
}

// suspendSyncs installs the filter on the current thread, and returns the descriptor that
// announces suspended calls.
func suspendSyncs() (int, error) {
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}} // the number of the call
	for i, call := range syncCalls {
		filter = append(filter, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: call, Jt: uint8(len(syncCalls) - i)})
	}
	filter = append(filter,
		unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
		unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_USER_NOTIF})
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return 0, err
	}
	// Without WAIT_KILLABLE_RECV, each preemption signal of the Go runtime would restart the delay.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, errno
	}
	return int(listener), nil
}

// serve resumes each suspended call after its delay, until the process has ended.
func (d *slowDisk) serve(listener int, ended <-chan struct{}) {
	var pending sync.WaitGroup
	defer pending.Wait()
	for {
		select {
		case <-ended:
			return
		default:
		}
		call, err := nextCall(listener)
		if err != nil {
			continue // there was none, or a signal has withdrawn it
		}
		delay := max(time.Duration(d.latency.Load()), time.Until(time.Unix(0, d.pausedUntil.Load())))
		if delay > 0 {
			d.delayed.Add(1)
		}
		pending.Go(func() {
			select {
			case <-time.After(delay):
				verdict := callVerdict{id: call.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
				_ = ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&verdict)) // fails if the process was killed
			case <-ended:
			}
		})
	}
}

// nextCall waits briefly for a suspended call.
func nextCall(listener int) (suspendedCall, error) {
	var call suspendedCall
	ready, err := unix.Poll([]unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}, 100)
	if err != nil {
		return call, err
	}
	if ready == 0 {
		return call, errors.New("no call is suspended")
	}
	err = ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&call))
	return call, err
}

func ioctl(fd int, request uintptr, arg unsafe.Pointer) error {
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), request, uintptr(arg)); errno != 0 {
		return errno
	}
	return nil
}

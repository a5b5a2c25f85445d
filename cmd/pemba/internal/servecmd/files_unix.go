//go:build unix

package servecmd

import "syscall"

// openFiles returns how many files this process may have open; 0 when nothing says.
// Go has raised the limit as far as it may by then.
func openFiles() uint64 {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 0
	}
	return uint64(limit.Cur)
}

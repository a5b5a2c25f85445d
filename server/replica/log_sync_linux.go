package replica

import (
	"io/fs"
	"os"
	"syscall"
)

// syncData makes the data of a file durable. It leaves out the time of the change, for which
// the disk would be asked once more.
func syncData(f *os.File) error {
	for {
		switch err := syscall.Fdatasync(int(f.Fd())); err {
		case nil:
			return nil
		case syscall.EINTR:
		default:
			return &fs.PathError{Op: "sync", Path: f.Name(), Err: err}
		}
	}
}

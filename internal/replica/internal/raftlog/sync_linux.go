package raftlog

import (
	"io/fs"
	"os"
	"syscall"
)

// syncData makes the data of a file durable. Unlike Sync it does not write the file's mtime,
// which would take a second write to the disk.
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

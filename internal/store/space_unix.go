//go:build unix

package store

import (
	"os"
	"syscall"
)

// blocks returns the bytes that a file occupies on the disk.
func blocks(info os.FileInfo) uint64 {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return uint64(st.Blocks) * 512
	}
	return uint64(info.Size())
}

func diskOf(dir string) (free, total uint64, err error) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(dir, &st); err != nil {
		return 0, 0, describe(dir, err)
	}
	return writable(&st), st.Blocks * uint64(st.Bsize), nil
}

func writable(st *syscall.Statfs_t) uint64 {
	free := st.Bavail * uint64(st.Bsize)
	if st.Files == 0 { // the file system creates inodes as needed
		return free
	}
	return min(free, uint64(st.Ffree)*bytesPerFile)
}

// FewInodes reports whether a lack of inodes is the reason why need bytes cannot be
// written to the disk of a directory.
func FewInodes(dir string, need uint64) bool {
	var st syscall.Statfs_t
	return syscall.Statfs(dir, &st) == nil && fewInodes(&st, need)
}

func fewInodes(st *syscall.Statfs_t, need uint64) bool {
	return writable(st) < min(need, st.Bavail*uint64(st.Bsize))
}

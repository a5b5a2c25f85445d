package fileio

import (
	"errors"
	"strings"
	"syscall"
)

// Remedy returns what to do about an error that the environment caused, such as a resource
// limit. It returns "" for other errors, which may mean damage. dir is the data directory.
func Remedy(dir string, err error) string {
	if err == nil {
		return ""
	}
	// Badger keeps only the text of the errors that it wraps.
	text := err.Error()
	for _, c := range []struct {
		causes []syscall.Errno
		remedy string
	}{
		{[]syscall.Errno{syscall.EMFILE, syscall.ENFILE}, "raise the limit of open files (ulimit -n, LimitNOFILE)"},
		{[]syscall.Errno{syscall.EACCES, syscall.EPERM}, "grant this user write permission on the directory and all its files"},
		{[]syscall.Errno{syscall.EROFS}, "mount the file system read-write"},
		{[]syscall.Errno{syscall.ENOSPC, syscall.EDQUOT}, "free disk space or inodes"},
		{[]syscall.Errno{syscall.EFBIG}, "raise the file size limit (ulimit -f)"},
		{[]syscall.Errno{syscall.ENOMEM}, "allow the process more memory or memory maps (ulimit -v, vm.max_map_count)"},
		{[]syscall.Errno{syscall.EAGAIN, syscall.EBUSY, syscall.ENOLCK}, "stop the process that locks its files (this one, if its database has failed)"},
		{[]syscall.Errno{syscall.ENODEV, syscall.ENOTSUP}, "use a file system that supports memory maps and locks"},
		{[]syscall.Errno{syscall.EIO, syscall.ESTALE, syscall.ENOTCONN, syscall.ETIMEDOUT}, "check the disk and its mount"},
	} {
		for _, cause := range c.causes {
			if errors.Is(err, cause) || (strings.Contains(text, cause.Error()) && !strings.Contains(dir, cause.Error())) {
				return c.remedy
			}
		}
	}
	return ""
}

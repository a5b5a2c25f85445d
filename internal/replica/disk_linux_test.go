package replica

import (
	"strconv"
	"syscall"
	"testing"
)

// mountDisk mounts a disk of a given size at a directory. It returns false if the
// machine does not allow this.
func mountDisk(t *testing.T, dir string, size int) bool {
	t.Helper()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size="+strconv.Itoa(size)); err != nil {
		t.Logf("mounting a disk: %v", err)
		return false
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, 0); err != nil {
			t.Errorf("unmounting the disk: %v", err)
		}
	})
	return true
}

//go:build !unix

package store

import (
	"fmt"
	"os"
)

// Lock refuses every data directory. Windows can neither make a rename durable nor
// replace a file that is open, and the store depends on both.
func Lock(dir string) (*os.File, error) {
	return nil, fmt.Errorf("data directory %s: disk storage is supported only on Linux and macOS; use --in-memory, or run Pemba for Linux in WSL or a container", dir)
}

func lockForReading(dir string) (*os.File, error) { return Lock(dir) }

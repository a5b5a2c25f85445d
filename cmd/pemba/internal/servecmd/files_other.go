//go:build !unix

package servecmd

// openFiles returns how many files this process may have open; 0 when nothing says.
func openFiles() uint64 { return 0 }

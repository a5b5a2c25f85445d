//go:build !unix

package store

import "os"

// Without data directories (see Lock) nothing asks about disks, but for where a server
// makes backups: 0 of 0 says that nothing is known.
func diskOf(string) (free, total uint64, err error) { return 0, 0, nil }

func blocks(info os.FileInfo) uint64 { return uint64(info.Size()) }

// FewInodes reports false: there are no inodes to run out of.
func FewInodes(string, uint64) bool { return false }

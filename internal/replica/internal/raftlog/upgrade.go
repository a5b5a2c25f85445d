package raftlog

import "github.com/hashicorp/raft"

// precedesChecksums reports whether an entry was written by a version without checksums.
func precedesChecksums(entry *raft.Log) bool {
	other := len(entry.Extensions) - checksumSize
	return other != 0 && other != stampSize
}

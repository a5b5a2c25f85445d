package humanize

import "github.com/dustin/go-humanize"

// Bytes formats a size, such as "79 MiB".
func Bytes(n uint64) string { return humanize.IBytes(n) }

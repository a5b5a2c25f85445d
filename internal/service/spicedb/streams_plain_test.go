//go:build !race

package spicedb_test

// manyConnections is the number of connections for many streams. Each needs two
// file descriptors, which the Go runtime allows by default.
const manyConnections = 1_000

//go:build race

package spicedb_test

// manyConnections is low here, because the race detector makes connections ten
// times as slow and as large.
const manyConnections = 50

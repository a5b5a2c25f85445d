// Package bench has the benchmarks that call a running server, and no other code. `make bench`
// runs them, and docs/internals/benchmarks.md reports their results.
package bench

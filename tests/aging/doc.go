// Package aging tests that a cluster with a constant amount of live data stops growing once
// its retention is full. It has only tests.
//
// Three members with real data directories run on the fake clock of testing/synctest. Time
// passes only while every goroutine waits, so a busy machine causes no timeout, and background
// work is complete when the test measures. Even fake time costs CPU for every heartbeat, so only
// some seconds pass after each round of work, and the wall clocks skip the rest.
//
// aging_test.go has the schedule, work_test.go what the clients do, and measure_test.go the
// quantities and their tolerances. State that a new feature keeps needs work here, and a row in
// docs/internals/design.md.
package aging

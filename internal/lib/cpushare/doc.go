// Package cpushare gives long-running work the CPU that requests leave. Its state belongs to the
// process, as the CPU does. No result depends on it.
//
// # Rule
//
// Long-running work leaves a core free for the next request. How depends on who waits for it:
//
//   - Work that somebody waits for, such as a graph build or a snapshot, calls Yield between its
//     steps. That never sleeps. It keeps spare processors in Go's scheduler (spare.go), and offers
//     the core to other threads (yield.go).
//   - Work that can be deferred, such as a merge, compaction, backup or verification, calls
//     Pacer.Pause instead. While requests arrive, that also sleeps if continuing would take the
//     last free core.
//
// # Invariants
//
//   - Deferred work sleeps for at most maxSlowdown times as long as it runs, so it finishes under any load.
//   - It never sleeps with a lock that a request or the state machine needs. Work that they may come
//     to wait for says so through Pacer.Urgent, which also ends a sleep.
package cpushare

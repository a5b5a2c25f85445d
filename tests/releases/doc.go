// Package releases compares the working tree with the last release. It has only tests.
//
// Both binaries get the same seeded work, step by step. TestRelease (`make test-release`)
// requires that whatever the release accepted is still accepted, with the same result.
// BenchmarkRelease (`make bench-release`) compares the CPU time of each operation.
//
// The work has no expected answers, because the release is the reference. Start reading at
// scenarios_test.go, which lists the work, then run_test.go, which performs a step. The
// portal's work is compared by the resulting access instead: see portal_test.go.
//
// The scenarios in work_edits_test.go and work_undo_test.go are scripts of commands, which also
// compare exit codes and each format of standard output: see edits_test.go.
//
// The scenarios in work_bystanders_test.go ask what others see while an operation runs. They
// have expected answers, so a fault counts even if the release has it too.
package releases

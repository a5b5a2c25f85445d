// Package servertest has the helpers that the tests of the server and of its handlers share.
// Only tests import it, from external test packages, because it imports the server.
//
// Start, in harness.go, runs a server with an in-memory replica and a clock that the test
// moves; most tests begin with it. StartHTTP adds the HTTP API, StartScopeServer scoped keys,
// and StartCluster further members. StartNode has the configuration of `pemba serve`.
//
// A helper that only one package needs belongs in that package's tests.
package servertest

// Package systemtest tests that the parts of Pemba agree with each other. It has only tests.
//
// A seed draws a history of steps. A change (changes_test.go) is made both on a server and on a
// plain model (model_test.go). A route (routes_test.go) obtains another store, for example by a
// crash or a restore, and the history continues on that one. After every route, each kind of read
// (reads_test.go) must agree with the model, and the store must pass its verification.
//
// A client carries its state across the routes (client_*_test.go): it retries writes with their
// idempotency keys, continues listings at their cursors, and finishes paginated deletes. That tests
// the replicated state that is not in the store.
//
// Every node draws its own thresholds, limits and cache size, so the copies of one history take
// different shortcuts. To cover a new kind of write, copy or read, add it to the table of its file.
package systemtest

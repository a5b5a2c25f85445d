//go:build race

package spicedb_test

// worldsAsked is how many random worlds TestWorlds asks: `make test-all` asks all 150 without
// the race detector.
const worldsAsked = 45

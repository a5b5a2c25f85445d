//go:build !race

package spicedb_test

// worldsAsked is how many random worlds TestWorlds asks.
const worldsAsked = 150

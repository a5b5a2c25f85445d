//go:build !planted

package store

// Bugs that the tests plant to prove that they would find them.
const (
	bugStaleCache  = false // the cache keeps sets that a deletion changed
	bugStaleList   = false // a member list answers for a subject whose relationships have changed
	bugLostTable   = false // a compaction that lost tables is accepted
	bugBlindVerify = false // the recomputed state hash is not compared
)

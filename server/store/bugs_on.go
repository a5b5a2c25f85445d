//go:build planted

package store

import "os"

var (
	bugStaleCache  = os.Getenv("PEMBA_PLANTED_BUG") == "stale_cache"
	bugStaleList   = os.Getenv("PEMBA_PLANTED_BUG") == "stale_list"
	bugLostTable   = os.Getenv("PEMBA_PLANTED_BUG") == "lost_table"
	bugBlindVerify = os.Getenv("PEMBA_PLANTED_BUG") == "blind_verify"
)

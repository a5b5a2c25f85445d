package badgerguard

import (
	"sync"
	"testing"

	"github.com/dgraph-io/badger/v4"
)

// TestSetLevelZeroTables fails if an upgrade of Badger moves the option.
func TestSetLevelZeroTables(t *testing.T) {
	db, err := badger.Open(badger.DefaultOptions("").WithInMemory(true).WithLogger(nil))
	must(t, err)
	defer func() { must(t, db.Close()) }()
	var ranking sync.WaitGroup
	ranking.Go(func() { db.Levels() })
	SetLevelZeroTables(db, 9)
	ranking.Wait()
	if got := db.Opts().NumLevelZeroTables; got != 9 {
		t.Errorf("got %d tables, want 9", got)
	}
}

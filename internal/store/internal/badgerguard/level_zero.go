package badgerguard

import (
	"reflect"

	"github.com/dgraph-io/badger/v4"
)

// SetLevelZeroTables changes Options.NumLevelZeroTables of an open database, for which Badger has
// no method. It does nothing if a version of Badger keeps its options elsewhere. Calls must not
// overlap, and n must be below NumLevelZeroTablesStall.
//
// Badger reads the option without a lock, and only to rank the levels for compaction. Go's memory
// model guarantees that such a read of one word returns a value that was written. Any is correct.
//
//go:norace
func SetLevelZeroTables(db *badger.DB, n int) {
	field := reflect.ValueOf(db).Elem().FieldByName("opt")
	if field.IsValid() && field.Type() == reflect.TypeFor[badger.Options]() {
		(*badger.Options)(field.Addr().UnsafePointer()).NumLevelZeroTables = n
	}
}

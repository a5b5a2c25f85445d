package raftfix

import (
	"reflect"
	"sync"

	"github.com/hashicorp/raft"
)

// EndWith makes a wait for a future end when stop is closed, and reports whether the
// future can do that. Raft does it for the futures of snapshots. Those of entries have
// the same field, but raft leaves it empty, so a goroutine that waits for an entry that
// was accepted while raft stopped would wait for ever.
func EndWith(f raft.Future, stop chan struct{}) bool {
	v := reflect.ValueOf(f)
	if v.Kind() != reflect.Pointer {
		return false // the future has its result
	}
	field := shutdownField(v.Elem())
	if !field.IsValid() || !field.CanSet() || field.Type() != reflect.TypeOf(stop) {
		return false
	}
	field.Set(reflect.ValueOf(stop))
	return true
}

// shutdownIndexes caches the position of the field by type, because the search for it allocates.
var shutdownIndexes sync.Map

// shutdownField returns the zero Value if the future has no such field.
func shutdownField(future reflect.Value) reflect.Value {
	if index, ok := shutdownIndexes.Load(future.Type()); ok {
		return future.FieldByIndex(index.([]int))
	}
	field, ok := future.Type().FieldByName("ShutdownCh")
	if !ok {
		return reflect.Value{}
	}
	shutdownIndexes.Store(future.Type(), field.Index)
	return future.FieldByIndex(field.Index)
}

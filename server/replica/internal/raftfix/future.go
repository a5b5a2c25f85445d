package raftfix

import (
	"reflect"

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
	field := v.Elem().FieldByName("ShutdownCh")
	if !field.IsValid() || !field.CanSet() || field.Type() != reflect.TypeOf(stop) {
		return false
	}
	field.Set(reflect.ValueOf(stop))
	return true
}

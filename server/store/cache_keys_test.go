package store

import (
	"strings"
	"testing"
	"unsafe"

	"github.com/pemba-authz/pemba/engine"
)

// TestKeysAreCopied gives entries keys that fit into them and keys that do not, and then
// overwrites the memory that the keys came from.
func TestKeysAreCopied(t *testing.T) {
	keyOf := func(id string) lookupKey {
		return lookupKey{setKey{engine.Object{Type: "document", ID: id}, "viewer"}, engine.Subject{Object: engine.Object{Type: "user", ID: "anne"}}}
	}
	for size := range 100 {
		want := keyOf(strings.Repeat("x", size))
		request := []byte(want.set.resource.ID)
		key := keyOf(unsafe.String(unsafe.SliceData(request), size))
		v, x := &cached{}, &answer{}
		v.setKey(key)
		x.setKey(key.set.resource.ID, &key.subject)
		clear(request)
		if v.key != want || x.id != want.set.resource.ID || x.subject != want.subject {
			t.Errorf("%v became %v in a set, and %q and %v in an answer", want, v.key, x.id, x.subject)
		}
	}
}

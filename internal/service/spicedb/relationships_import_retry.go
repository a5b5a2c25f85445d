package spicedb

import (
	"crypto/sha256"
	"sync"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"
)

// The client library authzed-go has a call that imports relationships in one
// message. If some of them exist already, it touches all of them with a single
// write, no matter how many there are. So a write may exceed the limit of updates
// if it repeats a failed import.

// maxRepeats is the number of failed imports that are remembered.
const maxRepeats = 64

// failedImports remembers recent failed imports, which a single write may repeat.
type failedImports struct {
	mu     sync.Mutex
	failed [maxRepeats]failedImport
	next   int
}

// failedImport identifies an import and its caller.
type failedImport struct {
	caller string
	sum    [sha256.Size]byte
}

// repeatable holds the message of an import as long as it has only one.
type repeatable struct {
	message  []*v1.Relationship
	messages int
}

func (r *repeatable) received(message []*v1.Relationship) {
	if len(message) == 0 {
		return
	}
	r.message = nil
	r.messages++
	if r.messages == 1 {
		r.message = message
	}
}

// note remembers a failed import.
func (r *failedImports) note(caller string, failed *repeatable) {
	if len(failed.message) == 0 {
		return
	}
	sum, ok := sumOf(len(failed.message), func(i int) *v1.Relationship { return failed.message[i] })
	if !ok {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed[r.next] = failedImport{caller, sum}
	r.next = (r.next + 1) % maxRepeats
}

// has reports whether a write touches exactly the relationships of a failed import
// by the same caller.
func (r *failedImports) has(caller string, w *v1.WriteRelationshipsRequest) bool {
	for _, u := range w.Updates {
		if u.GetOperation() != v1.RelationshipUpdate_OPERATION_TOUCH {
			return false
		}
	}
	sum, ok := sumOf(len(w.Updates), func(i int) *v1.Relationship { return w.Updates[i].GetRelationship() })
	if !ok {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range r.failed {
		if f == (failedImport{caller, sum}) {
			return true
		}
	}
	return false
}

// sumOf returns a hash of relationships in their order.
func sumOf(n int, at func(int) *v1.Relationship) (sum [sha256.Size]byte, ok bool) {
	h := sha256.New()
	var buf []byte
	for i := range n {
		var err error
		if buf, err = (proto.MarshalOptions{Deterministic: true}).MarshalAppend(buf[:0], at(i)); err != nil {
			return sum, false
		}
		part := sha256.Sum256(buf)
		h.Write(part[:])
	}
	return [sha256.Size]byte(h.Sum(nil)), true
}

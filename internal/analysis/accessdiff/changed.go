package accessdiff

import (
	"cmp"
	"strings"

	"github.com/pemba-authz/pemba/engine"
)

// The memory for an object in run.edits, in run.reached and in editedSubjects, besides its id.
const (
	editBytes    = 192
	reachedBytes = 128
	subjectBytes = 160
)

// AllChanged yields the relationships of Changed and Streamed. An error ends the sequence.
func (c *Comparison) AllChanged(yield func(engine.Relationship, error) bool) {
	for _, r := range c.Changed {
		if !yield(r, nil) {
			return
		}
	}
	if c.Streamed != nil {
		c.Streamed(yield)
	}
}

// changed is AllChanged with its error in r.err. The run retains some ids, so they are copied
// out of the larger strings of a stream.
func (r *run) changed(yield func(engine.Relationship) bool) {
	for c, err := range r.AllChanged {
		r.fail(err)
		if r.Streamed != nil {
			c.Subject.ID = strings.Clone(c.Subject.ID)
		}
		if err != nil || !yield(c) {
			return
		}
	}
}

// outgrown reports whether a shortcut for a streamed change takes too much memory.
func (r *run) outgrown(bytes int) bool {
	return r.Streamed != nil && int64(bytes) > cmp.Or(r.maxShortcutBytes, r.maxBytes()/2)
}

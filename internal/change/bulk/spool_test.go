package bulk

import (
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

// TestChecksumIsStable compares with the values of 0.4.0, by which stored suspensions are identified.
func TestChecksumIsStable(t *testing.T) {
	for _, scratch := range []Scratch{{}, {Dir: t.TempDir(), Memory: 50}} {
		s := Spool{Scratch: scratch}
		for i, text := range []string{
			"doc:a#viewer@user:ana",
			`doc:a#viewer@user:bo[level:{"n":1}][expiration:2030-01-01T00:30:00Z]`,
			"doc:b#banned@group:left#member",
		} {
			r, err := engine.ParseRelationship(text)
			if err == nil {
				err = s.Add(store.Update{Op: []store.Op{store.Create, store.Touch, store.Delete}[i], Relationship: r})
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		const checksum = 0x48a3241c
		const size = 129
		if s.Checksum() != checksum || s.Bytes() != size {
			t.Errorf("got %#x of %d bytes, want %#x of %d", s.Checksum(), s.Bytes(), checksum, size)
		}
		s.Close()
	}
}

package objectid

import (
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// FuzzCodes checks the encodings of names: they must be reversible, the encoded
// name must be valid (unless it is too long), and valid names must stay unchanged
// if possible.
func FuzzCodes(tf *testing.F) {
	f := testenv.NewCorpus(tf)
	for _, name := range []string{"", "*", "anne", "a=b", "=_", "=_=2a", "=_=2A", "=_a", "beth@the-smiths.com", "GET", "enc_", "enc__47", "enc_get", "can_read", "ö\x00\xff"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		for _, c := range []Code{ID, Action} {
			stored := c.Encode(name)
			if back := c.Decode(stored); back != name {
				t.Errorf("%q became %q and then %q", name, stored, back)
			}
			if len(stored) <= 64 && len(name) > 0 && !c.accept(stored) {
				t.Errorf("%q became %q, which is not a name", name, stored)
			}
			if back := c.Encode(c.Decode(name)); c.accept(name) && back != name && len(name) <= len(c.prefix) {
				t.Errorf("%q is found as %q", name, back)
			}
		}
	})
}

// Package changeid defines the ID with which a client marks its calls as parts of one change.
package changeid

import (
	"fmt"
	"math/rand/v2"
	"strconv"
)

// The positions in headers.ChangePart.
const (
	FirstPart  = "first"
	MiddlePart = "middle"
	LastPart   = "last"
)

// ID identifies a change. The zero value means none.
type ID uint64

const digits = 16

// New returns a random ID.
func New() ID { return ID(max(rand.Uint64(), 1)) }

// Parse is the inverse of String. It returns the zero value with an error.
func Parse(text string) (ID, error) {
	n, err := strconv.ParseUint(text, 16, 64)
	if err != nil || n == 0 || len(text) != digits {
		return 0, fmt.Errorf("%.80q is not a change ID: it must have %d hexadecimal digits, not all zero", text, digits)
	}
	return ID(n), nil
}

func (id ID) String() string { return fmt.Sprintf("%0*x", digits, uint64(id)) }

// Package retention decides how much history a member keeps, and records that in its directory.
//
// Invariant: a member never prunes by a default that may be shorter than a limit that somebody
// configured, be it for an earlier process, for another member, or for a release that kept no record.
// An unknown limit therefore stays unknown until the history itself shows that the default applied.
//
// Policy has one mutex. While it holds it, it writes the record, logs, and reads the store's floor.
package retention

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

// Limits bound the history. A zero field is unknown.
type Limits struct {
	Age       time.Duration
	Revisions uint64
}

// Default returns the limits of a cluster for which none were configured.
func Default() Limits { return Limits{store.DefaultRetention, store.DefaultRetentionRevisions} }

// shortAge is the default where the history takes memory. Up to 0.11.0 it was the default of
// directories too, which keep it.
const shortAge = 24 * time.Hour

// Short is Default with shortAge.
func Short() Limits { return Limits{shortAge, store.DefaultRetentionRevisions} }

func isDefaultAge(age time.Duration) bool { return age == store.DefaultRetention || age == shortAge }

// Configured reports whether a known limit differs from the defaults.
func (l Limits) Configured() bool {
	l = l.or(Default())
	return l != Default() && l != Short()
}

// Long allows an average of six writes a second, so that the number of revisions bounds
// the disk but rarely shortens the time.
func Long() Limits { return Limits{90 * 24 * time.Hour, 50_000_000} }

func unlimited() Limits { return Limits{math.MaxInt64, math.MaxUint64} }

// or takes the unknown fields from other.
func (l Limits) or(other Limits) Limits {
	return Limits{cmp.Or(l.Age, other.Age), cmp.Or(l.Revisions, other.Revisions)}
}

// raiseKnown leaves an unknown limit unknown, because it may be higher still.
func raiseKnown[T time.Duration | uint64](limit, to T) T {
	if limit == 0 {
		return 0
	}
	return max(limit, to)
}

const recordFormat = "age %s\nrevisions %d\n"

// Read returns the limits that a file records, or the zero value if it does not exist.
func Read(path string) (Limits, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Limits{}, nil
	}
	if err != nil {
		return Limits{}, err
	}
	var l Limits
	var age string
	if _, err = fmt.Sscanf(string(text), recordFormat, &age, &l.Revisions); err == nil {
		l.Age, err = time.ParseDuration(age)
	}
	if err != nil || l.Age < 0 || text[len(text)-1] != '\n' {
		return Limits{}, fmt.Errorf("%s has unexpected contents: %.80q", path, text)
	}
	return l, nil
}

// Package importstate defines the part of a SpiceDB import's progress document that the
// server acts on.
package importstate

import (
	"encoding/json"
	"time"

	"github.com/pemba-authz/pemba/internal/protocol/staleness"
)

const (
	// Key is the key of the document.
	Key = "pemba-import/spicedb"
	// SwitchedKey is the key of a document that the server writes after a client's write. While it is
	// newer than the import's document, the default staleness limit does not apply.
	SwitchedKey = Key + "/switched"
	// Diverged begins the error for an import's write that could undo those of other clients.
	Diverged = "the import could undo revocations made in Pemba"
)

// These definitions mark a schema whose permissions are nil until a change is complete.
const (
	CopyInProgress  = "pemba/import_in_progress"
	WriteInProgress = "pemba/write_in_progress"
)

// RestoreMarker ends the schema while a restore into a running server is unverified. It makes checks,
// lookups and reads fail, and only a schema write that ends a suspension removes it.
const RestoreMarker = "\n\n// A restore is incomplete.\ndefinition " + CopyInProgress + " {}\n"

// State is the content of the document.
type State struct {
	CurrentAsOf  time.Time `json:"current_as_of"`
	Following    bool      `json:"following"`
	MaxStaleness float64   `json:"max_staleness_seconds"` // 0 for no limit
	Finished     bool      `json:"finished"`
	Exported     bool      `json:"exported"`

	LimitOrigin staleness.Origin `json:"max_staleness_origin"`

	// SoleWriterSince, unless 0, makes the write of this state fail if another client has
	// changed relationships or the schema after that revision.
	SoleWriterSince uint64 `json:"sole_writer_since,string"`
	// DiscardThrough exempts the changes up to that revision.
	DiscardThrough uint64 `json:"discard_through,string"`
}

// Parse decodes the document. An import that has ended has the zero State.
func Parse(document []byte) (s State, err error) {
	if err := json.Unmarshal(document, &s); err != nil || s.Finished || s.Exported {
		return State{}, err
	}
	return s, nil
}

// Age returns for how many seconds the copy may lack changes, or 0 if there is no copy of a server.
func (s State) Age(now time.Time) float64 {
	if s.CurrentAsOf.IsZero() {
		return 0
	}
	return max(0, now.Sub(s.CurrentAsOf).Seconds())
}

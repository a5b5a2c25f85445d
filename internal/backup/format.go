package backup

import (
	"encoding/json"
	"math"
	"time"
)

// Format is the format that this version writes. It can also read the earlier ones:
// format 1 had no documents and no history, format 2 no sealed documents and no
// chains.
const Format = 3

// FormatStores is the format of a backup with stores of OpenFGA's API. Some of its documents
// are pages of tuples, which an older version would not restore as such. Its schema may be empty.
const FormatStores = 4

// FormatRedactions is the format of a backup whose chains may have redacted records, which an
// older version would take for damage. It may have stores, too.
const FormatRedactions = 5

// FormatFor returns the oldest format for a backup with or without stores.
func FormatFor(stores bool) int {
	if stores {
		return FormatStores
	}
	return Format
}

// Head is the first line of a backup.
type Head struct {
	Format   int    `json:"pembaBackup"`
	Revision string `json:"revision"`          // token of the revision
	Number   string `json:"number,omitempty"`  // number of the revision, for people
	Cluster  string `json:"cluster,omitempty"` // cluster that the backup is from
	Epoch    uint64 `json:"epoch,omitempty"`
	Time     string `json:"time,omitempty"` // when the backup was made
	Schema   string `json:"schema"`

	BackupKey string `json:"backupKey,omitempty"` // public half of the key for the sealed documents

	Retention Retention `json:"retention,omitzero"` // needs no format of its own, because every release ignores unknown fields here
}

// Retention is how much history the node of a backup kept. A zero field is unknown.
type Retention struct {
	Age       time.Duration `json:"nanoseconds,omitempty"`
	Revisions uint64        `json:"revisions,omitempty"`
}

// RetentionOf converts the limits of a node. It omits the absence of a limit, which is no setting:
// it only protects a history whose setting was lost.
func RetentionOf(age time.Duration, revisions uint64) Retention {
	if age == math.MaxInt64 {
		age = 0
	}
	if revisions == math.MaxUint64 {
		revisions = 0
	}
	return Retention{age, revisions}
}

// Name returns the revision for people.
func (h *Head) Name() string {
	if h.Number != "" {
		return h.Number
	}
	return h.Revision
}

// Line is a line with a document, or with a part of the sealed documents. These are
// one file encrypted with age, split over several lines.
type Line struct {
	Document *Document `json:"document,omitempty"`
	Sealed   []byte    `json:"sealed,omitempty"`

	Count int64 `json:"-"` // when writing: number of sealed documents, given with the last part
}

// Document is a document in a backup.
type Document struct {
	Key   string          `json:"key"`
	Chain string          `json:"chain,omitempty"` // chain that the document is a record of
	Value json.RawMessage `json:"value"`

	Sealed bool `json:"-"`
}

// End is the last line of a backup.
type End struct {
	Relationships int64  `json:"relationships"`
	Documents     int64  `json:"documents,omitempty"` // open documents
	Sealed        int64  `json:"sealed,omitempty"`    // sealed documents
	SHA256        string `json:"sha256"`              // of all lines before this one
}

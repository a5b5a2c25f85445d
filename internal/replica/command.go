package replica

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

// The first byte of every command is its format. A member that does not know the
// format or kind of a command stops, because otherwise its state would differ from
// that of the others. So a command has the oldest format that can express it, and
// no command is proposed that is newer than the version of the cluster.
const (
	minFormat = 1
	maxFormat = 11

	// minWritable is the version of the previous release. Older logs are applied by their own rules,
	// but a cluster accepts no write until it has been raised to this version.
	minWritable = 11
)

// What each format added.
const (
	formatSessions    = 2 // proposal ids, cluster versions, epochs, settings, document preconditions
	formatChains      = 3 // records of chains, SchemaSeen
	formatRules       = 4 // new rules for validating transactions, see setRules; the encoding is unchanged
	formatTuples      = 5 // tuples of namespaces
	formatRedactions  = 6 // redacted records of chains
	formatGuards      = 6 // guards are evaluated from the cheaper side
	formatContexts    = 6 // stored contexts up to store.MaxStoredContext
	formatClocks      = 6 // kindTime; filter deletes remove expired relationships
	formatMoves       = 6 // kindMoving; NamesChecked
	formatExtended    = 7 // the extension of a transaction: staged updates, UnnamedSince, PartOf
	formatOptions     = 8 // a byte of options, see command_options.go
	formatRetries     = 8 // no write is refused for the number of retry keys
	formatVoteJournal = 8 // no earlier release opens the directory, so votes may be in raftlog's journal
	formatSecret      = 8 // the cluster has a secret
	formatAging       = 9 // replicated state does not grow with the age of the cluster
	formatDerivedSets = 9 // permission sets may link to derived sets
	formatMatches     = 9 // UnchangedMatches

	formatStableGuards = 10 // memberships in required unions do not rename derived sets
	formatLabels       = 10 // store.Label

	formatStoreSources = 11 // NamesChecked in a transaction of tuples; the encoding is unchanged
)

// maxCommand is the largest encoded command, in bytes.
const maxCommand = 4 << 20

// kind is the second byte of a command.
type kind byte

const (
	kindFound       kind = iota + 1 // names the cluster; the first command of a log
	kindTransaction                 // a transaction
	kindStage                       // a part of an import, kept until it is committed
	kindImport                      // commits an import
	kindDrop                        // drops imports that will not be committed
	kindVersion                     // raises the version of the cluster
	kindEpoch                       // starts a new history
	kindSettings                    // replaces the settings of the cluster
	kindRelying                     // the encoding of a kindTransaction with preconditions on documents
	kindChaining                    // the encoding of a kindTransaction that changes chains
	kindSeen                        // the encoding of a kindTransaction with SchemaSeen
	kindTuples                      // the encoding of a kindTransaction with tuples
	kindRedacting                   // the encoding of a kindTransaction that redacts records
	kindTime                        // sets the log's time back to that of the command
	kindMoving                      // the encoding of a kindTransaction with moves
	kindExpire                      // frees expired idempotency keys
)

// command is an entry of the log. Its encoding has the format, the kind, the time,
// validated, from format 2 on the proposal id, and then the fields of the kind.
type command struct {
	kind       kind
	proposalID proposalID     // zero for none
	time       int64          // by the leader's clock, in milliseconds since 1970
	validated  store.Revision // revision at which the schema of the transaction was validated; without a schema, its NamesChecked

	cluster  uint64   // found
	version  int      // found, version: of the cluster; 0 means 1
	epoch    uint64   // epoch, and found with a lineage: number of the new history
	ancestry Ancestry // found, epoch; encoded last, if it is not zero
	settings settings // settings
	secret   secret   // found, version: of the cluster; zero for none

	tx  store.Transaction // transaction, import; its Time is not encoded
	key idempotencyKey    // transaction, import; zero for none

	automaticKey bool // transaction: a client made the key for its own retries

	confirmed int64 // expire: the leader's ConfirmedTime, in milliseconds since 1970

	stage     uint64                // stage, import: id of the import
	part      int                   // stage: number of the part, from 0; import: number of parts
	updates   []engine.Relationship // stage
	stagedOps []byte                // transaction: the operations of its staged relationships
	drops     []uint64              // drop
}

// commandTime is the offset of a command's time, commandHeader the length of
// everything before the proposal id.
const (
	commandTime   = 2
	commandHeader = commandTime + 8 + 8
)

// stamp sets the time of an encoded command.
func stamp(data []byte, now time.Time) {
	binary.BigEndian.PutUint64(data[commandTime:], uint64(now.UnixMilli()))
}

// format returns the oldest format that can express the command.
func (c *command) format() byte {
	switch {
	case c.isLabeled():
		return formatLabels
	case c.kind == kindExpire:
		return formatAging
	case len(c.tx.UnchangedMatches) > 0:
		return formatMatches
	case c.options()&^optionExtension != 0:
		return formatOptions
	case c.isExtended():
		return formatExtended
	case c.kind == kindTime:
		return formatClocks
	case len(c.tx.Moves) > 0:
		return formatMoves
	case c.ancestry.ID != 0:
		return formatAncestry
	case c.tx.UsesRedaction():
		return formatRedactions
	case c.written() == kindTuples:
		return formatTuples
	case c.written() >= kindChaining || c.version >= formatChains:
		return formatChains
	case c.proposalID.session != 0 || c.written() > kindDrop || c.version >= formatSessions:
		return formatSessions
	}
	return minFormat
}

// written returns the kind in the encoding of the command.
func (c *command) written() kind {
	switch {
	case c.kind != kindTransaction:
		return c.kind
	case len(c.tx.Moves) > 0:
		return kindMoving
	case redacts(&c.tx):
		return kindRedacting
	case len(c.tx.Tuples) > 0:
		return kindTuples
	case c.tx.SchemaSeen != nil:
		return kindSeen
	case len(c.tx.Records)+len(c.tx.Forget) > 0:
		return kindChaining
	case len(c.tx.DocumentPreconditions) > 0:
		return kindRelying
	}
	return c.kind
}

func (c *command) encode() ([]byte, error) {
	if len(c.tx.Tuples) > 0 && (c.kind != kindTransaction || c.tx.SchemaSeen != nil) {
		return nil, errors.New("tuples cannot be part of an import, or rely on a schema")
	}
	if redacts(&c.tx) && (len(c.tx.Tuples) > 0 || c.tx.SchemaSeen != nil) {
		return nil, errors.New("a transaction that redacts records cannot write tuples, or rely on a schema")
	}
	if len(c.tx.Moves) > 0 && (c.kind != kindTransaction || len(c.tx.Tuples) > 0 || redacts(&c.tx)) {
		return nil, errors.New("moves cannot be combined with an import, tuples or redactions")
	}
	if len(c.tx.UnchangedMatches) > 0 && c.tx.UnnamedSince == 0 {
		return nil, errors.New("unchanged matches require the revision since which they are unchanged")
	}
	const usualRelationship = 64 // bytes
	e := newEncoder(make([]byte, 0, 256+usualRelationship*(len(c.updates)+len(c.tx.Updates))))
	format := c.format()
	e.Byte(format)
	e.Byte(byte(c.written()))
	e.Buf = binary.BigEndian.AppendUint64(e.Buf, uint64(c.time))
	e.Buf = binary.BigEndian.AppendUint64(e.Buf, uint64(c.validated))
	if format >= formatSessions {
		e.Buf = c.proposalID.append(e.Buf)
	}
	if format >= formatOptions {
		e.options(c)
	}
	if c.isExtended() {
		e.extension(c)
	}
	switch c.kind {
	case kindFound:
		e.Uvarint(c.cluster)
		if format >= formatSessions {
			e.Count(c.version)
		}
	case kindTransaction:
		e.Buf = append(e.Buf, c.key[:]...)
		e.transaction(&c.tx)
		if c.written() != kindTransaction {
			e.documentPreconditions(c.tx.DocumentPreconditions)
		}
		if c.written() >= kindChaining {
			e.chains(&c.tx)
		}
		if c.written() == kindTuples {
			e.tuples(&c.tx)
		}
		if c.written() == kindRedacting {
			e.redactions(&c.tx)
		}
		if c.written() == kindMoving {
			e.moves(&c.tx)
		}
		if seen := c.tx.SchemaSeen; seen != nil {
			e.Uvarint(uint64(*seen))
		}
	case kindStage:
		e.Uvarint(c.stage)
		e.Count(c.part)
		e.Count(len(c.updates))
		for i := range c.updates {
			e.relationship(&c.updates[i])
		}
	case kindImport:
		if len(c.tx.DocumentPreconditions)+len(c.tx.Records)+len(c.tx.Forget) > 0 || c.tx.SchemaSeen != nil {
			return nil, errors.New("an import relies on no documents and no schema and does nothing to chains")
		}
		e.Buf = append(e.Buf, c.key[:]...)
		e.Uvarint(c.stage)
		e.Count(c.part)
		e.transaction(&c.tx)
	case kindDrop:
		e.Count(len(c.drops))
		for _, id := range c.drops {
			e.Uvarint(id)
		}
	case kindVersion:
		e.Count(c.version)
	case kindEpoch:
		e.Uvarint(c.epoch)
	case kindSettings:
		e.settings(&c.settings)
	case kindExpire:
		e.Varint(c.confirmed)
	case kindTime:
	default:
		return nil, fmt.Errorf("command kind %d is unknown", c.kind)
	}
	e.ancestry(c.epoch, c.ancestry)
	return e.Buf, e.Err
}

// asked returns the encoded command without SchemaSeen, which comes last. It may differ
// when a client repeats a write, and must not make that another write.
func (c *command) asked(data []byte) []byte {
	if c.tx.SchemaSeen == nil {
		return data
	}
	return data[:len(data)-len(binary.AppendUvarint(nil, uint64(*c.tx.SchemaSeen)))]
}

func decodeCommand(data []byte) (*command, error) {
	if len(data) < commandHeader {
		return nil, fmt.Errorf("a command has %d bytes and no header", len(data))
	}
	format := data[0]
	if format < minFormat || format > maxFormat {
		return nil, fmt.Errorf("a command has format %d, but this version supports formats %d to %d: run the newer version", format, minFormat, maxFormat)
	}
	c := &command{
		kind: kind(data[1]), time: int64(binary.BigEndian.Uint64(data[2:])),
		validated: store.Revision(binary.BigEndian.Uint64(data[10:])),
	}
	d := newDecoder(data[commandHeader:])
	if last := newestKind(format); c.kind > last && c.kind <= newestKind(maxFormat) {
		return nil, fmt.Errorf("a command has kind %d, which its format %d does not have", c.kind, format)
	}
	if format >= formatSessions {
		c.proposalID = d.proposalID()
	}
	extended := format == formatExtended
	if format >= formatOptions {
		extended = d.options(c)&optionExtension != 0
	}
	if extended {
		d.extension(c)
	}
	if len(c.tx.UnchangedMatches) > 0 && (format < formatMatches || c.tx.UnnamedSince == 0) {
		d.Fail("its unchanged matches require format %d and a revision", formatMatches)
	}
	if c.isLabeled() && format < formatLabels {
		d.Fail("its label requires format %d", formatLabels)
	}
	early := c.tx // the fields of the options and the extension
	switch c.kind {
	case kindFound:
		c.cluster = d.Uvarint()
		if format >= formatSessions {
			c.version = d.number()
		}
	case kindTransaction:
		copy(c.key[:], d.Take(uint64(len(c.key))))
		c.tx = d.transaction()
		c.tx.ValidatedAt = c.validated
	case kindRelying:
		copy(c.key[:], d.Take(uint64(len(c.key))))
		c.tx = d.transaction()
		c.tx.DocumentPreconditions = d.documentPreconditions()
		if len(c.tx.DocumentPreconditions) == 0 {
			d.Fail("it relies on no document")
		}
		c.kind = kindTransaction
		c.tx.ValidatedAt = c.validated
	case kindChaining, kindSeen, kindTuples, kindRedacting, kindMoving:
		copy(c.key[:], d.Take(uint64(len(c.key))))
		c.tx = d.transaction()
		c.tx.DocumentPreconditions = d.documentPreconditions()
		d.chains(&c.tx)
		switch {
		case c.kind == kindMoving:
			d.moves(&c.tx)
		case c.kind == kindRedacting:
			d.redactions(&c.tx)
		case c.kind == kindTuples:
			d.tuples(&c.tx)
		case c.kind == kindSeen:
			c.tx.SchemaSeen = new(store.Revision(d.Uvarint()))
		case len(c.tx.Records)+len(c.tx.Forget) == 0:
			d.Fail("it does nothing to chains")
		}
		c.kind = kindTransaction
		c.tx.ValidatedAt = c.validated
	case kindStage:
		c.stage = d.Uvarint()
		c.part = d.number()
		c.updates = d.relationships()
	case kindImport:
		copy(c.key[:], d.Take(uint64(len(c.key))))
		c.stage = d.Uvarint()
		c.part = d.number()
		c.tx = d.transaction()
	case kindDrop:
		c.drops = list(d, d.Uvarint)
	case kindVersion:
		c.version = d.number()
	case kindEpoch:
		c.epoch = d.Uvarint()
	case kindSettings:
		c.settings = d.settings()
	case kindExpire:
		c.confirmed = d.Varint()
	case kindTime:
	default:
		return nil, fmt.Errorf("a command has kind %d, which this version does not support: run the newer version", data[1])
	}
	c.tx.UnnamedSince = early.UnnamedSince
	c.tx.UnchangedMatches = early.UnchangedMatches
	c.tx.PartOf = early.PartOf
	c.tx.Label = early.Label
	if format >= formatAncestry && (c.kind == kindFound || c.kind == kindEpoch) && len(d.Rest) > 0 {
		c.epoch, c.ancestry = d.ancestry()
	}
	if extended && (c.kind != kindTransaction || !c.isExtended()) {
		d.Fail("it does not need its extension")
	}
	if format >= formatOptions && !c.needsOptions() {
		d.Fail("it does not need its options")
	}
	if d.Err == nil && len(d.Rest) > 0 {
		d.Fail("%d trailing bytes", len(d.Rest))
	}
	if d.Err != nil {
		return nil, fmt.Errorf("a command of kind %d is malformed: %w", c.kind, d.Err)
	}
	return c, nil
}

// newestKind returns the last kind of command in a format.
func newestKind(format byte) kind {
	switch {
	case format >= formatAging:
		return kindExpire
	case format >= formatMoves:
		return kindMoving
	case format >= formatTuples:
		return kindTuples
	case format >= formatChains:
		return kindSeen
	case format >= formatSessions:
		return kindRelying
	}
	return kindDrop
}

// number reads an integer that count wrote and that is not the length of a list.
func (d *decoder) number() int {
	n := d.Uvarint()
	if n > maxCommand {
		d.Fail("a number is %d", n)
		return 0
	}
	return int(n)
}

// digest identifies what a command does, without its time, proposal id, options and label. So a retry matches
// its first attempt even if the cluster version was raised in between.
func digest(data []byte) (sum [16]byte) {
	header := commandHeader
	if data[0] >= formatSessions {
		header += proposalIDSize
	}
	if data[0] >= formatOptions {
		options := data[header]
		header++
		if options&optionLabel != 0 {
			header += labelSize
		}
		if options&optionChangeID != 0 {
			header += changeIDSize
		}
	}
	whole := sha256.Sum256(data[header:])
	copy(sum[:], whole[:])
	return sum
}

package backend

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"strings"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/changeid"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/store"
)

// Labeler labels the transactions of one call. The zero value gives them no label.
type Labeler struct {
	id   uint64
	open bool // the last committed transaction had More
}

// NewLabeler derives the ID from the operation, so that a repeated call continues the change of an
// interrupted one without looking it up.
func NewLabeler(op Operation) Labeler {
	sum := sha256.Sum256([]byte(op.Name + "\x00" + op.Input))
	return Labeler{id: max(binary.BigEndian.Uint64(sum[:]), 2)} // 0 is no label, and package undo uses 1
}

// Next returns the label for the next transaction.
func (l *Labeler) Next(last bool) store.Label {
	if l.id == 0 {
		return store.Label{}
	}
	return store.Label{ID: l.id, First: !l.open, More: !last}
}

// Open reports whether the change still lacks its last transaction after one or more others.
func (l *Labeler) Open() bool { return l.open }

// Committed must be called for each transaction that has succeeded.
func (l *Labeler) Committed(tx *store.Transaction) {
	if tx.Label.ID != 0 {
		l.open = tx.Label.More
	}
}

// addChangeID gives a transaction the change ID of its call, unless it has its own. It omits those
// that an undo must not select, such as a suspension or the journal of a cascade.
func addChangeID(ctx context.Context, tx *store.Transaction) {
	header := apiconv.Header(ctx, headers.ChangeID)
	covers := len(tx.Updates)+len(tx.Tuples)+len(tx.Deletes)+len(tx.PartOf)+len(tx.Moves) > 0
	if header == "" || !covers || tx.Label.ChangeID != 0 {
		return
	}
	id, _ := changeid.Parse(header) // rpc.CheckSelectors has validated it
	// An undo trusts the metadata and the filters of a labeled transaction, so it must have none.
	plain := tx.Label.ID == 0 && len(tx.Metadata)+len(tx.Deletes)+len(tx.PartOf) == 0
	if position, input, isPart := strings.Cut(apiconv.Header(ctx, headers.ChangePart), " "); isPart && plain {
		labels := NewLabeler(Operation{Name: "writes by " + tx.Actor, Input: input})
		labels.open = position != changeid.FirstPart
		tx.Label = labels.Next(position == changeid.LastPart)
	}
	tx.Label.ChangeID = uint64(id)
}

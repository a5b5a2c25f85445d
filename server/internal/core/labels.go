package core

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/pemba-authz/pemba/server/store"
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

// Committed must be called for each transaction that has succeeded.
func (l *Labeler) Committed(tx *store.Transaction) {
	if tx.Label.ID != 0 {
		l.open = tx.Label.More
	}
}

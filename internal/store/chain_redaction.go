package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// A redaction replaces the content of a record without changing any hash of the chain. The
// redacted record keeps its original hash, and names a later record that attests the new
// content. These members come between "previous" and "record":
//
//	attesting record  "redacts":[{"number":N,"digest":"HEX"},…]
//	redacted record   "redacted_by":N,"original":"HEX"
//
// A digest is SHA-256 over the whole value of the redacted document. The hash of an attesting
// record is SHA-256 over its whole value, so the newest hash still covers every byte of the
// chain. A record can be redacted again, and so can an attesting one.

// Redaction replaces the content of an earlier record of a chain.
type Redaction struct {
	Number uint64
	Value  []byte // JSON
}

// Attestation is the digest of a record after its redaction.
type Attestation struct {
	Number uint64
	Digest ChainHash
}

func (l *Link) digest() ChainHash { return sha256.Sum256(l.encode()) }

// Attests reports whether a record attests the present content of a redacted one.
func (l *Link) Attests(redacted *Link) bool {
	return slices.Contains(l.Redacts, Attestation{redacted.Number, redacted.digest()})
}

// UsesRedaction reports whether a transaction redacts records, or restores records that a
// redaction wrote. Clusters before version 6 can do neither.
func (tx *Transaction) UsesRedaction() bool {
	return slices.ContainsFunc(tx.Records, func(r ChainRecord) bool {
		if len(r.Redacts) > 0 {
			return true
		}
		if !r.Stored || !bytes.Contains(r.Value, []byte(`"redact`)) { // saves parsing nearly all of a backup
			return false
		}
		l, err := ParseLink(r.Value)
		return err == nil && (l.RedactedBy != 0 || len(l.Redacts) > 0)
	})
}

// redact applies the redactions of a new record, and adds their attestations to its link.
func (v *validator) redact(r *ChainRecord, first uint64, by *Link) error {
	for _, redaction := range r.Redacts {
		refuse := func(why string) error {
			return &ChainError{Chain: r.Chain, Msg: fmt.Sprintf("cannot have record %d redacted: %s", redaction.Number, why)}
		}
		key := recordKey(r.Chain, redaction.Number)
		doc, ok, err := v.view.document(key)
		var compact bytes.Buffer
		switch {
		case err != nil:
			return err
		case r.Stored:
			return refuse("only a new record can attest a redaction")
		case !ok || redaction.Number < first:
			return refuse("there is no such record")
		case v.redacted[key]:
			return refuse("the transaction redacts it twice")
		case json.Compact(&compact, redaction.Value) != nil:
			return refuse("the new content is not valid JSON")
		}
		l, err := ParseLink(doc.Value)
		if err != nil {
			return v.store.corrupt(fmt.Sprintf("document %q is not a record of its chain", key), err)
		}
		l.Original = l.Hash()
		l.RedactedBy = by.Number
		l.Record = compact.Bytes()
		value := l.encode()
		if len(value) > MaxDocument {
			return refuse(fmt.Sprintf("it would take %d bytes; at most %d are allowed", len(value), MaxDocument))
		}
		if v.redacted == nil {
			v.redacted = map[string]bool{}
		}
		v.redacted[key] = true
		mark := documentMark(ClassOpen, true)
		v.record.Hash.remove(documentKey(key), doc.Value, mark)
		v.record.Hash.add(documentKey(key), value, mark)
		v.entries = append(v.entries, entry{key: documentKey(key), value: value, mark: mark})
		v.record.Documents = append(v.record.Documents, DocumentChange{Op: Touch, Key: key, Class: ClassOpen, Chained: true})
		by.Redacts = append(by.Redacts, Attestation{l.Number, l.digest()})
	}
	return nil
}

// RedactionCheck compares the redacted records of one complete chain with their attestations.
// The zero value is ready to use. Store.Verify relies on the state hash instead, because a
// chain that is being restored does not have its attestations yet.
type RedactionCheck struct {
	first   uint64
	waiting map[uint64]Attestation // by redacted record: the attesting record, and the digest that it must have
}

// Add takes the next record. It returns the number of a faulty record and its fault, or 0 and "".
func (c *RedactionCheck) Add(l *Link) (number uint64, fault string) {
	if c.waiting == nil {
		c.first = l.Number
		c.waiting = map[uint64]Attestation{}
	}
	for _, a := range l.Redacts {
		switch found := c.waiting[a.Number]; {
		case a.Number < c.first, found.Number > l.Number: // removed, or redacted again later
		case found != Attestation{l.Number, a.Digest}:
			return a.Number, fmt.Sprintf("it differs from the redaction that record %d attests", l.Number)
		default:
			delete(c.waiting, a.Number)
		}
	}
	if l.RedactedBy != 0 {
		c.waiting[l.Number] = Attestation{l.RedactedBy, l.digest()}
	}
	return 0, ""
}

// End is like Add for the end of the chain.
func (c *RedactionCheck) End() (number uint64, fault string) {
	if len(c.waiting) == 0 {
		return 0, ""
	}
	number = slices.Min(slices.Collect(maps.Keys(c.waiting)))
	return number, fmt.Sprintf("it is marked as redacted, but record %d does not attest that", c.waiting[number].Number)
}

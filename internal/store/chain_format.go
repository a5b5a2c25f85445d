package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
)

// A chain is a sequence of records. Each record holds the hash of the one before it, so
// that a record which is changed, removed or inserted does not match those after it. A
// record is an open document:
//
//	key    CHAIN/NUMBER, the number in 16 hexadecimal digits, from 1
//	value  {"number":N,"revision":R,"time":"2026-01-02T03:04:05.678Z","previous":"HEX","record":JSON}
//
// without white space outside of strings. previous is the hash of the record before, in
// lower case, and empty in the first record. The hash of a record is SHA-256 over
//
//	previous: 32 bytes, zeros for the first
//	number, revision, milliseconds since 1970: 8 bytes each, big-endian
//	record: the bytes as they are in the value
//
// so that it can be computed from the document alone. chain_redaction.go extends this format.

// ChainHash is the hash of a record; zero for none.
type ChainHash [sha256.Size]byte

// String returns the hash in hexadecimal, "" for none.
func (h ChainHash) String() string {
	if h == (ChainHash{}) {
		return ""
	}
	return hex.EncodeToString(h[:])
}

// MaxRecord is the largest value of a record, in bytes.
const MaxRecord = 40 << 10

const (
	maxChain   = 256 // bytes of a chain's name
	linkTime   = "2006-01-02T15:04:05.000Z"
	linkDigits = 16
)

// Link is a stored record of a chain.
type Link struct {
	Number   uint64
	Revision Revision  // the revision that wrote it, in the cluster that it was written in
	Time     time.Time // of the revision, in UTC milliseconds
	Previous ChainHash // zero for the first
	Record   []byte    // JSON

	Redacts    []Attestation // of the earlier records that were redacted when this one was appended
	RedactedBy uint64        // number of the record that attests Record; 0 if Record is the original
	Original   ChainHash     // hash before the first redaction
}

// Hash returns the hash of the record, which is Previous of the next one.
func (l *Link) Hash() ChainHash {
	switch {
	case l.RedactedBy != 0:
		return l.Original
	case len(l.Redacts) > 0:
		return l.digest()
	}
	buf := append(make([]byte, 0, len(l.Previous)+3*8+len(l.Record)), l.Previous[:]...)
	for _, n := range []uint64{l.Number, uint64(l.Revision), uint64(l.Time.UnixMilli())} {
		buf = binary.BigEndian.AppendUint64(buf, n)
	}
	return sha256.Sum256(append(buf, l.Record...))
}

// encode returns the value of the document.
func (l *Link) encode() []byte {
	buf := fmt.Appendf(nil, `{"number":%d,"revision":%d,"time":"%s","previous":"%s",`,
		l.Number, l.Revision, l.Time.UTC().Format(linkTime), l.Previous)
	if len(l.Redacts) > 0 {
		buf = append(buf, `"redacts":[`...)
		for _, a := range l.Redacts {
			buf = fmt.Appendf(buf, `{"number":%d,"digest":"%s"},`, a.Number, a.Digest)
		}
		buf = append(buf[:len(buf)-1], "],"...)
	}
	if l.RedactedBy != 0 {
		buf = fmt.Appendf(buf, `"redacted_by":%d,"original":"%s",`, l.RedactedBy, l.Original)
	}
	return fmt.Appendf(buf, `"record":%s}`, l.Record)
}

// linkJSON is the JSON form of a Link.
type linkJSON struct {
	Number   uint64          `json:"number"`
	Revision uint64          `json:"revision"`
	Time     string          `json:"time"`
	Previous string          `json:"previous"`
	Record   json.RawMessage `json:"record"`

	Redacts []struct {
		Number uint64 `json:"number"`
		Digest string `json:"digest"`
	} `json:"redacts"`
	RedactedBy uint64 `json:"redacted_by"`
	Original   string `json:"original"`
}

var errLink = errors.New("malformed chain record")

// ParseLink reads the value of a document that is a record of a chain. It returns
// an error unless a store has written the value.
func ParseLink(value []byte) (Link, error) {
	var form linkJSON
	if err := json.Unmarshal(value, &form); err != nil {
		return Link{}, errLink
	}
	at, err := time.Parse(linkTime, form.Time)
	if err != nil {
		return Link{}, errLink
	}
	l := Link{Number: form.Number, Revision: Revision(form.Revision), Time: at, Record: form.Record}
	l.Previous = parseChainHash(form.Previous)
	l.RedactedBy = form.RedactedBy
	l.Original = parseChainHash(form.Original)
	for _, a := range form.Redacts {
		l.Redacts = append(l.Redacts, Attestation{a.Number, parseChainHash(a.Digest)})
	}
	if !bytes.Equal(l.encode(), value) {
		return Link{}, errLink
	}
	return l, nil
}

// parseChainHash returns zero for a text that is not a hash.
func parseChainHash(text string) (h ChainHash) {
	if raw, err := hex.DecodeString(text); err == nil && len(raw) == len(h) {
		return ChainHash(raw)
	}
	return h
}

// recordKey returns the document key of a record.
func recordKey(chain string, number uint64) string {
	return fmt.Sprintf("%s/%0*x", chain, linkDigits, number)
}

// chainOf returns the name of the chain, given the key of a record.
func chainOf(key string) string { return key[:max(0, len(key)-linkDigits-1)] }

// chainAbove returns the first part of a key, up to a slash, that is the name of a
// chain; "" if there is none.
func chainAbove(key string, is func(string) bool) string {
	for i := 0; ; i++ {
		n := strings.IndexByte(key[i:], '/')
		if n < 0 {
			return ""
		}
		i += n
		if is(key[:i]) {
			return key[:i]
		}
	}
}

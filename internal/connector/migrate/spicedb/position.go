package spicedb

import (
	"encoding/base64"
	"encoding/binary"
	"math/big"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// position is a place in the history of the source.
//
// On PostgreSQL a token is not enough. That of a transaction holds the snapshot at which it
// began, so a watch from there repeats the transactions that overlapped it, and SpiceDB
// restarts from such tokens within one stream too. A repeated grant could undo a revocation.
type position struct {
	token string
	seen  *pgSnapshot // the union of the snapshots so far; nil for other datastores
}

// pgSnapshot is the set of transactions below Max that are not Pending.
type pgSnapshot struct {
	Max     uint64   `json:"max"`
	Pending []uint64 `json:"pending"` // ascending
}

func (s *pgSnapshot) has(id uint64) bool {
	_, pending := slices.BinarySearch(s.Pending, id)
	return id < s.Max && !pending
}

// token encodes the snapshot as SpiceDB does, with the id of its transaction, or 0.
func (s *pgSnapshot) token(id uint64) string {
	base := slices.Min(append([]uint64{s.Max}, s.Pending...))
	var pending []byte
	for _, p := range s.Pending {
		pending = binary.AppendUvarint(pending, p-base)
	}
	revision := binary.AppendUvarint([]byte{1 << 3}, base)
	revision = binary.AppendUvarint(append(revision, 2<<3), s.Max-base)
	revision = protowire.AppendBytes(append(revision, 3<<3|2), pending)
	revision = binary.AppendUvarint(append(revision, 4<<3), id)
	inner := protowire.AppendString([]byte{1<<3 | 2}, base64.StdEncoding.EncodeToString(revision))
	return base64.StdEncoding.EncodeToString(protowire.AppendBytes([]byte{3<<3 | 2}, inner))
}

// exact returns a token at which the source has everything up to p. The last token of the
// watch may be that of a repetition, or lack what overlapped it.
func (p position) exact() string {
	if p.seen == nil {
		return p.token
	}
	return p.seen.token(0)
}

func positionOf(token string) position {
	p := position{token: token}
	revision := revisionOf(token)
	message, err := base64.StdEncoding.DecodeString(revision)
	if err != nil || len(message) == 0 || message[0] != byte(protowire.EncodeTag(1, protowire.VarintType)) {
		return p
	}
	// The fields are xmin, and relative to it xmax and the transactions in progress.
	base, _ := binary.Uvarint(field(message, 1))
	width, _ := binary.Uvarint(field(message, 2))
	p.seen = &pgSnapshot{Max: base + width}
	for rest := field(message, 3); len(rest) > 0; {
		offset, n := binary.Uvarint(rest)
		if n <= 0 {
			return position{token: token}
		}
		p.seen.Pending = append(p.seen.Pending, base+offset)
		rest = rest[n:]
	}
	slices.Sort(p.seen.Pending)
	return p
}

// revisionOf returns the datastore's revision in a token of SpiceDB, and "" for other tokens.
func revisionOf(token string) string {
	message, err := base64.StdEncoding.DecodeString(token)
	if err != nil {
		return ""
	}
	return string(field(field(message, 3), 1))
}

// field returns the content of a field of a protobuf message, or nil.
func field(message []byte, want protowire.Number) []byte {
	for len(message) > 0 {
		number, kind, size := protowire.ConsumeField(message)
		if size < 0 {
			break
		}
		if number == want {
			_, _, tag := protowire.ConsumeTag(message)
			content := message[tag:size]
			if kind == protowire.BytesType {
				content, _ = protowire.ConsumeBytes(content)
			}
			return content
		}
		message = message[size:]
	}
	return nil
}

// advance returns the position after a response of the watch.
func (p position) advance(next position) position {
	if a, b := p.seen, next.seen; a != nil && b != nil {
		if a.Max < b.Max {
			a, b = b, a
		}
		next.seen = &pgSnapshot{a.Max, slices.DeleteFunc(slices.Clone(a.Pending), b.has)}
	}
	return next
}

// includes reports whether p is known to be at or after q.
func (p position) includes(q position) bool {
	if p.seen != nil && q.seen != nil {
		for id := p.seen.Max; id < q.seen.Max; id++ {
			if q.seen.has(id) {
				return false
			}
		}
		return !slices.ContainsFunc(p.seen.Pending, q.seen.has)
	}
	a := decimal(revisionOf(p.token))
	b := decimal(revisionOf(q.token))
	return p.token == q.token || (a != nil && b != nil && a.Cmp(b) >= 0)
}

// decimal parses the revisions of the datastores that number them. It returns nil for others.
func decimal(revision string) *big.Rat {
	if strings.Trim(revision, "0123456789.") != "" {
		return nil
	}
	n, _ := new(big.Rat).SetString(revision)
	return n
}

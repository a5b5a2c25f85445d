package relationshipcmd

import (
	"cmp"
	"context"
	"encoding/binary"
	"hash/maphash"
	"math"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/spool"
	"github.com/pemba-authz/pemba/schema"
)

// shownContradictions is how many contradictions are named.
const shownContradictions = 20

// Sizes of the Bloom filters. One that is too full causes more lines to be sorted, with the same result.
const (
	firstFilterWords = 128 << 10 // 1 MiB
	maxFilterWords   = 2 << 20   // 16 MiB, which takes about 2% of 20 million distinct keys for repeated
	keysPerWord      = 8         // at which the filter of all keys grows
)

// A contradiction is a line that a later one overrides with another trait.
type contradiction struct {
	position         uint64 // of the overridden line among the tracked ones; a line of JSON can have several
	overridden, last int    // line numbers
	relationship     string // as the last line has it
}

// duplicateFinder finds the contradictions of an input, in bounded memory. It logs a short record
// for each line, and in the end sorts only those whose key may be repeated. The caller must call close.
//
// Invariants, which hold because a Bloom filter has no false negatives:
//
//   - Every line but the first of a key is logged with its text, so the line that counts has one.
//   - Every key with several lines is in repeated, so all of its lines are sorted.
//
// Keys and traits are compared by hashes of 64 bits. Among 20 million keys two collide once in
// 100,000 runs, which can cause a needless refusal. The next run has another seed.
type duplicateFinder struct {
	schema         *schema.Schema
	seed           maphash.Seed
	filterWords    int         // at first; a power of two
	seen, repeated bloomFilter // nil while empty
	log            spool.Spool
	lines          uint64
	keyText        []byte
	buffer         lineRecord
}

func newDuplicateFinder(s *schema.Schema, scratch spool.Config) *duplicateFinder {
	return &duplicateFinder{schema: s, seed: maphash.MakeSeed(), filterWords: firstFilterWords, log: spool.Spool{Config: scratch}}
}

// allowsTrait reports whether a schema allows a caveat or an expiration for the kind of a relationship.
func allowsTrait(s *schema.Schema, r *engine.Relationship) bool {
	if r.Trait != nil {
		return true
	}
	relation, err := engine.Resolve(s, r.Resource.Type, r.Relation)
	return err == nil && slices.ContainsFunc(relation.Allowed, func(a *schema.Allowed) bool {
		if (a.Caveat == nil && !a.Expiration) || a.Type.Name != r.Subject.Type || a.Wildcard != r.Subject.IsWildcard() {
			return false
		}
		if a.Relation == nil {
			return r.Subject.Relation == ""
		}
		return a.Relation.Name == r.Subject.Relation
	})
}

// add takes the next line, which is valid in the schema.
func (f *duplicateFinder) add(line int, r *engine.Relationship) {
	if f.seen == nil {
		f.seen = make(bloomFilter, f.filterWords)
	}
	if f.lines == uint64(keysPerWord*len(f.seen)) && len(f.seen) < maxFilterWords {
		f.grow()
	}
	key := f.hashKey(r)
	f.lines++
	f.buffer = f.buffer.encode(key, f.lines, hashTrait(f.seed, f.schema, r.Trait), line)
	if f.seen.has(key) {
		if f.repeated == nil {
			f.repeated = make(bloomFilter, f.filterWords)
		}
		f.repeated.add(key)
		f.buffer = append(f.buffer, r.String()...)
	}
	f.seen.add(key)
	_ = f.log.Add(f.buffer) // Each returns the failure, if the log is needed
}

// grow rebuilds seen from the log, so that only a long input pays for a large filter.
func (f *duplicateFinder) grow() {
	larger := make(bloomFilter, 4*len(f.seen))
	err := f.log.Each(func(r []byte) error {
		larger.add(lineRecord(r).key())
		return nil
	})
	if err == nil { // otherwise it lacks keys
		f.seen = larger
	}
}

func (f *duplicateFinder) hashKey(r *engine.Relationship) uint64 {
	f.keyText = f.keyText[:0]
	for _, part := range [...]string{r.Resource.Type, r.Resource.ID, r.Relation, r.Subject.Type, r.Subject.ID, r.Subject.Relation} {
		f.keyText = append(f.keyText, part...)
		f.keyText = append(f.keyText, 0)
	}
	return maphash.Bytes(f.seed, f.keyText)
}

// contradictions returns the first ones in the order of the input, and the number of all.
func (f *duplicateFinder) contradictions(ctx context.Context) (first []contradiction, total int, _ error) {
	if f.repeated == nil {
		return nil, 0, nil
	}
	sorted := spool.Sorter{Config: f.log.Config, Key: func(r []byte) []byte { return lineRecord(r).sortKey() }}
	defer func() { _ = sorted.Close() }() // its content is no longer needed
	err := f.log.Each(func(r []byte) error {
		if !f.repeated.has(lineRecord(r).key()) {
			return nil
		}
		return cmp.Or(ctx.Err(), sorted.Add(r))
	})
	if err != nil {
		return nil, 0, err
	}
	var last lineRecord // of the current key
	err = sorted.Each(func(record []byte) error {
		switch r := lineRecord(record); {
		case last == nil || r.key() != last.key():
			last = append(last[:0], r...)
		case r.trait() != last.trait():
			total++
			first = keepFirst(first, r, last)
		}
		return ctx.Err()
	})
	return first, total, err
}

// keepFirst inserts a contradiction, if it is among the first of the input.
func keepFirst(first []contradiction, overridden, last lineRecord) []contradiction {
	at, _ := slices.BinarySearchFunc(first, overridden.position(), func(c contradiction, position uint64) int {
		return cmp.Compare(c.position, position)
	})
	if at == shownContradictions {
		return first
	}
	first = slices.Insert(first, at, contradiction{overridden.position(), overridden.line(), last.line(), last.text()})
	return first[:min(len(first), shownContradictions)]
}

func (f *duplicateFinder) close() {
	f.seen = nil
	f.repeated = nil
	_ = f.log.Close() // its content is no longer needed
}

// lineRecord has four numbers of 8 bytes: the hash of the key, the position, the hash of the trait
// and the line number. The text of the relationship may follow. The position is stored counting
// down, so that the last line of a key is sorted first.
type lineRecord []byte

// encode reuses the memory of r.
func (r lineRecord) encode(key, position, trait uint64, line int) lineRecord {
	r = binary.BigEndian.AppendUint64(r[:0], key)
	r = binary.BigEndian.AppendUint64(r, math.MaxUint64-position)
	r = binary.BigEndian.AppendUint64(r, trait)
	return binary.BigEndian.AppendUint64(r, uint64(line))
}

func (r lineRecord) sortKey() []byte  { return r[:16] }
func (r lineRecord) key() uint64      { return binary.BigEndian.Uint64(r) }
func (r lineRecord) position() uint64 { return math.MaxUint64 - binary.BigEndian.Uint64(r[8:]) }
func (r lineRecord) trait() uint64    { return binary.BigEndian.Uint64(r[16:]) }
func (r lineRecord) line() int        { return int(binary.BigEndian.Uint64(r[24:])) }
func (r lineRecord) text() string     { return string(r[32:]) }

// bloomFilter is a set of hashes. It keeps the three bits of a hash in one word, so that a lookup
// costs one cache miss. Its length is a power of two.
type bloomFilter []uint64

func (f bloomFilter) place(hash uint64) (word *uint64, bits uint64) {
	return &f[(hash>>18)&uint64(len(f)-1)], 1<<(hash&63) | 1<<(hash>>6&63) | 1<<(hash>>12&63)
}

func (f bloomFilter) add(hash uint64) {
	word, bits := f.place(hash)
	*word |= bits
}

func (f bloomFilter) has(hash uint64) bool {
	word, bits := f.place(hash)
	return *word&bits == bits
}

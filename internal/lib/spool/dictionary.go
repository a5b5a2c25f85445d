package spool

import (
	"cmp"
	"encoding/binary"
	"errors"
	"hash/maphash"
)

const (
	hashBytes = 8
	groupSize = 32 // spilled strings that share one offset in memory

	// A slot has the upper half of a string's hash, and its number plus 1. Free slots are zero.
	slotBytes   = 8
	bucketBytes = 128 * slotBytes
)

var dictionarySeed = maphash.MakeSeed()

// Dictionary numbers strings from 0, in the order of their first Add. The first Config.Memory
// bytes are resident. Later strings spill to temporary files, and take two bits of memory each.
// Their hashes, which callers need often, also stay in memory, up to another Config.Memory/2 bytes.
// The caller must call Close if Config.Dir is set. It is not safe for concurrent use.
//
// After a failure its results are arbitrary, so the caller must check Err before it acts on one.
type Dictionary struct {
	Config

	resident residents
	hashes   []uint64 // of the first spilled strings

	groups  Spool   // a record has groupSize strings
	offsets []int64 // of the groups
	last    []byte  // the group that is not full yet
	spilled int

	recent       []byte // the group that was read last
	recentOffset int64

	buckets Spool // a hash table of the spilled strings, indexed by the first bits of the hash
	bits    int

	err error
}

// Len returns the number of strings.
func (d *Dictionary) Len() int { return d.resident.len() + d.spilled }

// Resident returns how many of them are in memory.
func (d *Dictionary) Resident() int { return d.resident.len() }

// Find returns the number of a string.
func (d *Dictionary) Find(s string) (uint32, bool) {
	n, found := d.resident.find(s, hashOf(s))
	if found || d.spilled == 0 {
		return n, found
	}
	tag := tagOf(s)
	bucket, _ := d.bucketOf(tag)
	for ; !isFree(bucket); bucket = bucket[slotBytes:] {
		n = binary.BigEndian.Uint32(bucket[4:]) - 1
		if binary.BigEndian.Uint32(bucket) == tag && d.At(n) == s {
			return n, true
		}
	}
	return 0, false
}

// Add returns the number of a string, which it adds if it is new.
func (d *Dictionary) Add(s string) uint32 {
	if n, found := d.Find(s); found {
		return n
	}
	n := uint32(d.Len())
	if d.Dir != "" && d.resident.bytes() >= d.memory() {
		d.spill(s)
		d.index(tagOf(s), n)
		if hashBytes*d.spilled <= d.memory()/2 {
			d.hashes = append(d.hashes, hashOf(s))
		}
		return n
	}
	d.resident.add(s, hashOf(s))
	return n
}

// At returns the string with a number.
func (d *Dictionary) At(n uint32) string {
	i := int(n) - d.resident.len()
	if i < 0 {
		return d.resident.at(n)
	}
	var s []byte
	rest := d.group(i / groupSize)
	for range i%groupSize + 1 {
		s, rest = cutField(rest)
	}
	return string(s)
}

// Hash returns a hash of the string with a number. It is the same in all dictionaries of a process.
func (d *Dictionary) Hash(n uint32) uint64 {
	switch i := int(n) - d.resident.len(); {
	case i < 0:
		return d.resident.hashes[n]
	case i < len(d.hashes):
		return d.hashes[i]
	}
	return hashOf(d.At(n))
}

func (d *Dictionary) fail(err error) { d.err = cmp.Or(d.err, err) }

func (d *Dictionary) newSpool() Spool {
	c := d.Config
	c.Memory = min(c.memory(), readBuffer)
	return Spool{Config: c}
}

func (d *Dictionary) spill(s string) {
	if d.spilled == 0 {
		d.groups = d.newSpool()
		d.buckets = d.newSpool()
		d.fail(d.buckets.Add(make([]byte, bucketBytes)))
	}
	d.last = appendField(d.last, []byte(s))
	d.spilled++
	if d.spilled%groupSize == 0 {
		d.offsets = append(d.offsets, d.groups.Size())
		d.fail(d.groups.Add(d.last))
		d.last = d.last[:0]
	}
}

func (d *Dictionary) group(i int) []byte {
	if i == len(d.offsets) {
		return d.last
	}
	if d.recent == nil || d.recentOffset != d.offsets[i] {
		var err error
		d.recentOffset = d.offsets[i]
		d.recent, _, err = d.groups.At(d.recentOffset)
		d.fail(err)
	}
	return d.recent
}

func hashOf(s string) uint64 { return maphash.String(dictionarySeed, s) }

func tagOf(s string) uint32 { return uint32(hashOf(s) >> 32) }

// isFree reports whether the rest of a bucket has no used slot.
func isFree(slots []byte) bool { return len(slots) == 0 || binary.BigEndian.Uint64(slots) == 0 }

func (d *Dictionary) bucketOf(tag uint32) (bucket []byte, offset int64) {
	offset = int64(tag>>(32-d.bits)) * (d.buckets.Size() >> d.bits)
	bucket, _, err := d.buckets.At(offset)
	d.fail(err)
	return bucket, offset
}

func (d *Dictionary) index(tag, n uint32) {
	for d.err == nil {
		bucket, offset := d.bucketOf(tag)
		free := bucket
		for !isFree(free) {
			free = free[slotBytes:]
		}
		if len(free) > 0 {
			binary.BigEndian.PutUint32(free, tag)
			binary.BigEndian.PutUint32(free[4:], n+1)
			d.buckets.overwrite(offset, bucket)
			d.fail(d.buckets.err)
			return
		}
		d.grow()
	}
}

// grow splits every bucket by the next bit of its hashes.
func (d *Dictionary) grow() {
	doubled := d.newSpool()
	d.bits++
	d.fail(d.buckets.Each(func(bucket []byte) error {
		halves := [2][]byte{make([]byte, 0, bucketBytes), make([]byte, 0, bucketBytes)}
		for ; !isFree(bucket); bucket = bucket[slotBytes:] {
			side := binary.BigEndian.Uint32(bucket) >> (32 - d.bits) & 1
			halves[side] = append(halves[side], bucket[:slotBytes]...)
		}
		return cmp.Or(doubled.Add(halves[0][:bucketBytes]), doubled.Add(halves[1][:bucketBytes]))
	}))
	d.fail(d.buckets.Close())
	d.buckets = doubled
}

// Err returns the first failure.
func (d *Dictionary) Err() error { return d.err }

// Close removes the files.
func (d *Dictionary) Close() error {
	return errors.Join(d.groups.Close(), d.buckets.Close())
}

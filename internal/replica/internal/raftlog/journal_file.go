package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math/rand/v2"
	"os"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/lib/codec"
	"github.com/pemba-authz/pemba/internal/lib/durable"
)

// The file of the journal has a fixed size, so that a write changes nothing but its data.
// It consists of records:
//
//	checksum 4, generation 8, length 4, contents
//
// Each starts on a page of its own, so that an interrupted write cannot harm those before.
// The first has no contents and names the generation, a random number; it is short enough for a
// disk to replace it whole. The others have the entries of one append each, and count only if
// they are of that generation.
const (
	journalName   = "log.journal"
	journalSize   = 1 << 20
	journalPage   = 4096
	journalHeader = 16
	entryHeader   = 64 // at most, in bytes

	// mostJournaled is the largest append that is worth writing twice, in bytes.
	mostJournaled = 128 << 10
)

type journalFile struct {
	file       *os.File
	generation uint64
	end        int // of the last record, rounded up to a page
	buf        []byte
}

// createJournal creates an empty journal durably.
func createJournal(name string) (*journalFile, error) {
	j := &journalFile{generation: rand.Uint64(), end: journalPage}
	empty := make([]byte, journalSize)
	copy(empty, j.record(nil))
	if err := durable.WriteFile(name, empty); err != nil {
		return nil, err
	}
	var err error
	j.file, err = os.OpenFile(name, os.O_WRONLY, 0)
	return j, err
}

func removeJournal(name string) error {
	if err := os.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (j *journalFile) close() error { return j.file.Close() }

// fits reports whether entries can be appended.
func (j *journalFile) fits(entries []*raft.Log) bool {
	size := journalHeader
	for _, e := range entries {
		size += entryHeader + len(e.Data) + len(e.Extensions)
	}
	return size <= min(mostJournaled, journalSize-j.end)
}

// record returns a record of the current generation. It is valid until the next call.
func (j *journalFile) record(entries []*raft.Log) []byte {
	e := codec.Encoder{Buf: append(j.buf[:0], make([]byte, journalHeader)...)}
	for _, entry := range entries {
		e.Uvarint(entry.Index)
		e.Uvarint(entry.Term)
		e.Byte(byte(entry.Type))
		e.Moment(entry.AppendedAt)
		e.Bytes(entry.Data)
		e.Bytes(entry.Extensions)
	}
	j.buf = e.Buf
	binary.BigEndian.PutUint64(j.buf[4:], j.generation)
	binary.BigEndian.PutUint32(j.buf[12:], uint32(len(j.buf)-journalHeader))
	binary.BigEndian.PutUint32(j.buf, crc32.Checksum(j.buf[4:], checksums))
	return j.buf
}

// append writes entries durably.
func (j *journalFile) append(entries []*raft.Log) error {
	record := j.record(entries)
	if _, err := j.file.WriteAt(record, int64(j.end)); err != nil {
		return err
	}
	j.end += wholePages(len(record))
	return syncData(j.file)
}

// clear begins a new generation, unless the journal is empty.
func (j *journalFile) clear() error {
	if j.end == journalPage {
		return nil
	}
	j.generation = rand.Uint64()
	j.end = 0
	return j.append(nil)
}

func wholePages(bytes int) int { return (bytes + journalPage - 1) / journalPage * journalPage }

// readJournal returns the entries of a journal. They end at the first record that is not
// whole, which a crash may have interrupted. If another follows it, the file is damaged.
func readJournal(name string) ([]raft.Log, error) {
	data, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, &DamagedError{name, "the file is missing"}
	}
	if err != nil {
		return nil, err
	}
	generation, contents, ok := readRecord(data)
	if !ok || len(contents) > 0 || len(data) != journalSize {
		return nil, &DamagedError{name, "its first page or its size is wrong"}
	}
	var entries []raft.Log
	for at, end := journalPage, journalPage; at < len(data); at += journalPage {
		of, contents, ok := readRecord(data[at:])
		if !ok || of != generation {
			continue
		}
		if at != end {
			return nil, &DamagedError{name, fmt.Sprintf("the record at byte %d is corrupt", end)}
		}
		end += wholePages(journalHeader + len(contents))
		d := codec.Decoder{Rest: contents}
		for len(d.Rest) > 0 {
			entries = append(entries, raft.Log{
				Index: d.Uvarint(), Term: d.Uvarint(), Type: raft.LogType(d.Byte()), AppendedAt: d.Moment(),
				Data: d.Take(d.Uvarint()), Extensions: d.Take(d.Uvarint()),
			})
		}
		if d.Err != nil {
			return nil, &DamagedError{name, fmt.Sprintf("the record at byte %d: %v", at, d.Err)}
		}
	}
	return entries, nil
}

// readRecord reads the record at the start of data; ok is false if there is no whole one.
func readRecord(data []byte) (generation uint64, contents []byte, ok bool) {
	if len(data) < journalHeader {
		return 0, nil, false
	}
	end := journalHeader + int64(binary.BigEndian.Uint32(data[12:]))
	if end > int64(len(data)) || binary.BigEndian.Uint32(data) != crc32.Checksum(data[4:end], checksums) {
		return 0, nil, false
	}
	return binary.BigEndian.Uint64(data[4:]), data[journalHeader:end], true
}

package badgerguard

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/dgraph-io/badger/v4/y"
)

// A log begins with the number of its encryption key, which is 0, and a random number. Its entries
// follow, and then zeros up to the size with which it was created:
//
//	flags 1, user byte 1, key size, value size, expiry, key with its version 8, value, checksum 4
const (
	walSuffix      = ".mem"
	valueLogSuffix = ".vlog"

	keyNumberSize  = 8
	logHeader      = 20
	maxEntryHeader = 22
	versionSize    = 8

	flagDeleted     = 1 << 0
	flagTransaction = 1 << 6 // the entry counts only if one with flagCommit follows
	flagCommit      = 1 << 7

	readBuffer = 256 << 10
)

// Log describes a write-ahead log.
type Log struct {
	Number int
	Bytes  int64  // that Badger would keep
	Newest uint64 // the highest version in them
	Cut    bool   // more than that may have been written

	path string
}

func (s *Survey) addLog(path string, visit func(key, value []byte)) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // only read
	info, err := f.Stat()
	if err != nil {
		return err
	}
	hasHeader := info.Size() >= logHeader
	if !hasHeader { // as for a moment while it is created or removed
		s.empty = append(s.empty, path)
	} else if err := checkLogHeader(f); err != nil {
		return err
	}
	number, isWAL := strings.CutSuffix(filepath.Base(path), walSuffix)
	if !isWAL {
		if hasHeader {
			s.valueLogs = append(s.valueLogs, path)
		}
		return nil
	}
	log := Log{path: path, Cut: true}
	log.Number, err = strconv.Atoi(number)
	if err == nil && hasHeader {
		err = log.read(f, info.Size(), visit)
	}
	s.Logs = append(s.Logs, log)
	return err
}

func checkLogHeader(f *os.File) error {
	var number [keyNumberSize]byte
	if _, err := f.ReadAt(number[:], 0); err != nil {
		return err
	}
	if number != [keyNumberSize]byte{} {
		return errors.New("its header is damaged")
	}
	return nil
}

// read finds the end of the last complete write, and what follows it.
func (l *Log) read(f *os.File, size int64, visit func(key, value []byte)) error {
	l.Bytes = logHeader
	r := entryReader{rest: size - logHeader}
	r.in = bufio.NewReaderSize(io.NewSectionReader(f, logHeader, r.rest), readBuffer)
	var open uint64 // the version of the transaction that is not committed yet
	for {
		flags, key, value, err := r.next()
		if err != nil {
			return err
		}
		if key == nil {
			break
		}
		version := y.ParseTs(key)
		if open != 0 && (version != open || flags&(flagTransaction|flagCommit) == 0) {
			break
		}
		if flags&(flagDeleted|flagCommit) == 0 {
			visit(y.ParseKey(key), value)
		}
		if flags&flagTransaction != 0 {
			open = version
			continue
		}
		open = 0
		l.Bytes = size - r.rest
		l.Newest = max(l.Newest, version)
	}
	unused, err := onlyZeros(io.NewSectionReader(f, l.Bytes, size-l.Bytes))
	l.Cut = !unused || size-l.Bytes < maxEntryHeader
	return err
}

type entryReader struct {
	in   *bufio.Reader
	rest int64 // bytes
	buf  []byte
}

// next returns a nil key if no intact entry follows.
func (r *entryReader) next() (flags byte, key, value []byte, err error) {
	header, err := r.in.Peek(maxEntryHeader)
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, nil, nil, err
	}
	at := 2
	var numbers [3]uint64
	for i := range numbers {
		n, used := binary.Uvarint(header[min(at, len(header)):])
		if used <= 0 || n > uint64(r.rest) {
			return 0, nil, nil, nil
		}
		numbers[i] = n
		at += used
	}
	keyEnd := at + int(numbers[0])
	end := keyEnd + int(numbers[1])
	if numbers[0] <= versionSize || int64(end+crc32.Size) > r.rest {
		return 0, nil, nil, nil
	}
	r.buf = slices.Grow(r.buf[:0], end+crc32.Size)[:end+crc32.Size]
	if _, err := io.ReadFull(r.in, r.buf); err != nil {
		return 0, nil, nil, err
	}
	if crc32.Checksum(r.buf[:end], y.CastagnoliCrcTable) != binary.BigEndian.Uint32(r.buf[end:]) {
		return 0, nil, nil, nil
	}
	r.rest -= int64(len(r.buf))
	return r.buf[0], r.buf[at:keyEnd], r.buf[keyEnd:end], nil
}

func onlyZeros(r io.Reader) (bool, error) {
	buf := make([]byte, readBuffer)
	for {
		n, err := r.Read(buf)
		if bytes.Count(buf[:n], []byte{0}) != n {
			return false, nil
		}
		if errors.Is(err, io.EOF) {
			return true, nil
		}
		if err != nil {
			return false, err
		}
	}
}

// copyTo copies what Badger would keep into a directory.
func (l *Log) copyTo(dir string) error {
	if l.Bytes <= logHeader {
		return nil
	}
	in, err := os.Open(l.path)
	if err != nil {
		return err
	}
	out, err := os.OpenFile(filepath.Join(dir, filepath.Base(l.path)), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return errors.Join(err, in.Close())
	}
	_, err = io.CopyN(out, in, l.Bytes)
	return errors.Join(err, out.Close(), in.Close())
}

// trim removes an unreadable end, at which Badger may fail instead of stopping.
func (l *Log) trim() error {
	if !l.Cut || l.Bytes < logHeader {
		return nil
	}
	return os.Truncate(l.path, l.Bytes)
}

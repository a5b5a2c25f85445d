package badgerguard

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"

	"github.com/dgraph-io/badger/v4/y"
)

// write_ahead_log.go describes the format of a log.
const (
	maxLog       = 1 << 30 // far more than twice the size of a memory table
	pageSize     = 4096
	maxLogLength = 128 << 10
)

// readLog continues with the next intact entry after damage, where Badger would stop.
func (s *Salvage) readLog(f *os.File, size int64) (damage string, _ error) {
	data := make([]byte, min(size, maxLog))
	skipped := 0
	for at := 0; at < len(data); at += pageSize { // so that a bad sector loses only its page
		page := data[at:min(at+pageSize, len(data))]
		if n, err := f.ReadAt(page, int64(at)); err != nil {
			skipped += len(page) - n
		}
	}
	end := len(bytes.TrimRight(data, "\x00"))
	for at := logHeader; at < end; {
		key, value, length := logEntry(data[at:])
		if length == 0 {
			skipped++
			at++
			continue
		}
		at += length
		if value.Meta&flagCommit != 0 {
			continue
		}
		if err := s.visit(key, value); err != nil {
			return "", err
		}
	}
	if skipped > 0 {
		damage = fmt.Sprintf("%d bytes are unreadable or belong to no intact entry", skipped)
	}
	return damage, nil
}

// logEntry returns the entry at the start of data. Its length is 0 unless it is intact.
func logEntry(data []byte) (key []byte, value y.ValueStruct, length int) {
	var fields [3]int
	at := min(2, len(data))
	for i := range fields {
		field, n := binary.Uvarint(data[at:])
		if n <= 0 || field > maxLogLength {
			return nil, value, 0
		}
		fields[i] = int(field)
		at += n
	}
	keyEnd := at + fields[0]
	end := keyEnd + fields[1]
	if fields[0] <= revisionSize || fields[2] != 0 || end+crc32.Size > len(data) {
		return nil, value, 0
	}
	if crc32.Checksum(data[:end], y.CastagnoliCrcTable) != binary.BigEndian.Uint32(data[end:]) {
		return nil, value, 0
	}
	return data[at:keyEnd], y.ValueStruct{Meta: data[0], UserMeta: data[1], Value: data[keyEnd:end]}, end + crc32.Size
}

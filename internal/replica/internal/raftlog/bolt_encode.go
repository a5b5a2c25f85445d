package raftlog

import (
	"encoding/binary"
	"math"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
)

// MessagePack's type bytes.
const (
	packShortRaw = 0xa0 // plus a length below 32
	packRaw16    = 0xda
	packUint8    = 0xcc
	packUint16   = 0xcd
	packUint32   = 0xce
	packUint64   = 0xcf

	secondsBits = 34 // of a timestamp in eight bytes
)

// encodeEntry returns an entry as the file stores it.
func encodeEntry(library *codec.Encoder, e *raft.Log) ([]byte, error) {
	buf := make([]byte, 0, entryOverhead+len(e.Data)+len(e.Extensions))
	if isOrdinary(e) {
		return appendOrdinary(buf, e), nil
	}
	value := new(buf)
	library.ResetBytes(value)
	err := library.Encode(e)
	return *value, err
}

// isOrdinary reports whether appendOrdinary can encode an entry.
func isOrdinary(e *raft.Log) bool {
	fits := func(data []byte) bool { return len(data) > 0 && len(data) <= math.MaxUint16 }
	return e.AppendedAt.Unix()>>secondsBits == 0 && e.AppendedAt.Nanosecond() > 0 && fits(e.Data) && fits(e.Extensions)
}

// appendOrdinary appends the bytes that the MessagePack library would, without its reflection: a map
// of the six fields, sorted by name.
func appendOrdinary(buf []byte, e *raft.Log) []byte {
	buf = append(buf, "\x86\xaaAppendedAt\xa8"...)
	buf = binary.BigEndian.AppendUint64(buf, uint64(e.AppendedAt.Nanosecond())<<secondsBits|uint64(e.AppendedAt.Unix()))
	buf = appendRaw(append(buf, "\xa4Data"...), e.Data)
	buf = appendRaw(append(buf, "\xaaExtensions"...), e.Extensions)
	buf = appendUint(append(buf, "\xa5Index"...), e.Index)
	buf = appendUint(append(buf, "\xa4Term"...), e.Term)
	return appendUint(append(buf, "\xa4Type"...), uint64(e.Type))
}

func appendRaw(buf, data []byte) []byte {
	if len(data) < 32 {
		buf = append(buf, packShortRaw|byte(len(data)))
	} else {
		buf = binary.BigEndian.AppendUint16(append(buf, packRaw16), uint16(len(data)))
	}
	return append(buf, data...)
}

func appendUint(buf []byte, n uint64) []byte {
	switch {
	case n <= math.MaxInt8:
		return append(buf, byte(n))
	case n <= math.MaxUint8:
		return append(buf, packUint8, byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(buf, packUint16), uint16(n))
	case n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(buf, packUint32), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(buf, packUint64), n)
}

package rpc

import (
	"encoding/binary"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

// generated is a message with generated code for its wire form, as the messages of
// authzed.api.v1 have. That code does not use reflection, and is several times
// faster.
type generated interface {
	proto.Message
	SizeVT() int
	MarshalToSizedBufferVT(to []byte) (int, error)
	UnmarshalVT(from []byte) error
}

// unmarshal reads a message. The generated code does not check that strings are
// valid UTF-8, nor how deeply values are nested. If no byte has its highest bit
// set, neither can be wrong: all strings are ASCII, and no nested message is longer
// than 127 bytes. All other data, and data that the generated code refuses, goes to
// the protobuf library, which makes these checks.
func (c envelopeCodec) unmarshal(data mem.BufferSlice, into any) error {
	m, ok := into.(generated)
	if !ok || !isASCII(data) {
		return c.CodecV2.Unmarshal(data, into)
	}
	buf := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer buf.Free()
	if err := m.UnmarshalVT(buf.ReadOnlyData()); err != nil {
		proto.Reset(m)
		return c.CodecV2.Unmarshal(data, into)
	}
	return nil
}

func isASCII(data mem.BufferSlice) bool {
	const high = 0x8080808080808080
	for _, part := range data {
		b := part.ReadOnlyData()
		for ; len(b) >= 8; b = b[8:] {
			if binary.LittleEndian.Uint64(b)&high != 0 {
				return false
			}
		}
		for _, c := range b {
			if c >= 0x80 {
				return false
			}
		}
	}
	return true
}

// hasValues reports whether a response has caveat contexts or metadata. The
// generated code would lose the exact form of their numbers; see internal/wire/convert_numbers.go.
func hasValues(m any) bool {
	switch m := m.(type) {
	case *v1.CheckPermissionResponse:
		return m.DebugTrace != nil
	case *v1.CheckBulkPermissionsResponse:
		return slices.ContainsFunc(m.Pairs, func(p *v1.CheckBulkPermissionsPair) bool {
			return p.GetRequest().GetContext() != nil || p.GetItem().GetDebugTrace() != nil
		})
	case *v1.BulkCheckPermissionResponse:
		return slices.ContainsFunc(m.Pairs, func(p *v1.BulkCheckPermissionPair) bool { return p.GetRequest().GetContext() != nil })
	case *v1.ReadRelationshipsResponse:
		return hasContext(m.Relationship)
	case *v1.ExportBulkRelationshipsResponse:
		return slices.ContainsFunc(m.Relationships, hasContext)
	case *v1.BulkExportRelationshipsResponse:
		return slices.ContainsFunc(m.Relationships, hasContext)
	case *v1.WatchResponse:
		return m.OptionalTransactionMetadata != nil || len(m.FullRevisionMetadata) > 0 ||
			slices.ContainsFunc(m.Updates, func(u *v1.RelationshipUpdate) bool { return hasContext(u.GetRelationship()) })
	}
	return false
}

func hasContext(r *v1.Relationship) bool { return r.GetOptionalCaveat().GetContext() != nil }

// responseBuffers replaces gRPC's pool, which takes 1 MiB for any message above 32 KiB. A stream
// holds two buffers while its client is slow.
var responseBuffers = mem.NewTieredBufferPool(4<<10, 16<<10, 32<<10, 64<<10, 128<<10, 256<<10, 512<<10, 1<<20)

// Marshal implements encoding.CodecV2.
func (c envelopeCodec) Marshal(v any) (mem.BufferSlice, error) {
	if buf, ok := marshalObject(v); ok {
		return mem.BufferSlice{mem.SliceBuffer(buf)}, nil
	}
	m, ok := v.(generated)
	if !ok || hasValues(v) {
		if m, ok := v.(proto.Message); ok {
			buf, err := proto.Marshal(m)
			return mem.BufferSlice{mem.SliceBuffer(buf)}, err
		}
		return c.CodecV2.Marshal(v)
	}
	size := m.SizeVT()
	if mem.IsBelowBufferPoolingThreshold(size) {
		buf := make([]byte, size)
		_, err := m.MarshalToSizedBufferVT(buf)
		return mem.BufferSlice{mem.SliceBuffer(buf)}, err
	}
	buf := responseBuffers.Get(size)
	if _, err := m.MarshalToSizedBufferVT((*buf)[:size]); err != nil {
		responseBuffers.Put(buf)
		return nil, err
	}
	return mem.BufferSlice{mem.NewBuffer(buf, responseBuffers)}, nil
}

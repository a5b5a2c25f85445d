package rpc

import (
	"unicode/utf8"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
)

// objectTag begins the only field of a StreamedListObjectsResponse. That message has no generated
// code for its wire form, and reflection would take a tenth of the time of its stream.
const objectTag = 1<<3 | byte(protowire.BytesType)

// marshalObject returns false if it leaves the message to the protobuf library.
func marshalObject(v any) ([]byte, bool) {
	m, _ := v.(*fga.StreamedListObjectsResponse)
	object := m.GetObject()
	if object == "" || !utf8.ValidString(object) {
		return nil, false
	}
	buf := make([]byte, 0, 1+protowire.SizeBytes(len(object)))
	return protowire.AppendString(append(buf, objectTag), object), true
}

// resultCodec reads the pages of an export for the HTTP gateway. It needs none of the checks of
// envelopeCodec.unmarshal: this server wrote them, and the encoder of JSON refuses invalid UTF-8.
type resultCodec struct{ encoding.CodecV2 }

// Unmarshal implements encoding.CodecV2.
func (c resultCodec) Unmarshal(data mem.BufferSlice, into any) error {
	m, ok := into.(generated)
	if !ok {
		return c.CodecV2.Unmarshal(data, into)
	}
	buf := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer buf.Free()
	return m.UnmarshalVT(buf.ReadOnlyData())
}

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

// unmarshalObject does likewise.
func unmarshalObject(data mem.BufferSlice, into *fga.StreamedListObjectsResponse) bool {
	if len(data) != 1 {
		return false
	}
	buf := data[0].ReadOnlyData()
	if len(buf) == 0 || buf[0] != objectTag {
		return false
	}
	object, size := protowire.ConsumeString(buf[1:])
	if size != len(buf)-1 {
		return false
	}
	into.Object = object
	return true
}

// resultCodec reads the results of a list for the HTTP gateway. It needs none of the checks of
// envelopeCodec.unmarshal: this server wrote them, and the encoder of JSON refuses invalid UTF-8.
type resultCodec struct{ encoding.CodecV2 }

// Unmarshal implements encoding.CodecV2.
func (c resultCodec) Unmarshal(data mem.BufferSlice, into any) error {
	switch m := into.(type) {
	case *fga.StreamedListObjectsResponse:
		if unmarshalObject(data, m) {
			return nil
		}
	case generated:
		buf := data.MaterializeToBuffer(mem.DefaultBufferPool())
		defer buf.Free()
		return m.UnmarshalVT(buf.ReadOnlyData())
	}
	return c.CodecV2.Unmarshal(data, into)
}

package rpc

import (
	"bytes"
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/encoding"
	"google.golang.org/protobuf/proto"
)

func TestStreamedObjectsKeepTheirWireForm(t *testing.T) {
	if n := new(fga.StreamedListObjectsResponse).ProtoReflect().Descriptor().Fields().Len(); n != 1 {
		t.Fatalf("the message has %d fields, but marshalObject writes one", n)
	}
	library := encoding.GetCodecV2("proto")
	for _, object := range []string{"", "doc:1", "doc:é\n", strings.Repeat("a", 127), strings.Repeat("a", 128), "doc:\xff"} {
		m := &fga.StreamedListObjectsResponse{Object: object}
		want, wantErr := proto.Marshal(m)
		got, err := envelopeCodec{library}.Marshal(m)
		if (err != nil) != (wantErr != nil) || !bytes.Equal(got.Materialize(), want) {
			t.Errorf("%q: wrote %x with error %v, want %x with error %v", object, got.Materialize(), err, want, wantErr)
		}
	}
}

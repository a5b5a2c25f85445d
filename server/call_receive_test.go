package server_test

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// bytesCodec sends bytes unchanged, under the name of the protobuf codec.
type bytesCodec struct{}

var _ encoding.Codec = bytesCodec{}

func (bytesCodec) Marshal(v any) ([]byte, error)         { return v.([]byte), nil }
func (bytesCodec) Unmarshal(text []byte, into any) error { *into.(*[]byte) = text; return nil }
func (bytesCodec) Name() string                          { return "proto" }

// TestUnreadableMessages sends invalid messages in all kinds of calls. The error
// must say that the request is at fault.
func TestUnreadableMessages(t *testing.T) {
	h := servertest.Start(t, nil)
	for _, method := range []string{
		"/authzed.api.v1.PermissionsService/CheckPermission",
		"/authzed.api.v1.SchemaService/WriteSchema",
		"/authzed.api.v1.PermissionsService/ReadRelationships",
		"/authzed.api.v1.PermissionsService/ImportBulkRelationships",
		"/authzed.api.v1.WatchService/Watch",
		"/pemba.v1.TransactionService/WriteTransaction",
	} {
		for name, sent := range map[string][]byte{"cut short": {0x0a, 0xff, 0xff}, "no UTF-8": {0x0a, 0x02, 0xc3, 0x28}} {
			stream, err := h.Conn.NewStream(context.Background(), &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, method, grpc.ForceCodec(bytesCodec{}))
			if err != nil {
				t.Fatal(err)
			}
			if err := stream.SendMsg(sent); err != nil {
				t.Fatal(err)
			}
			if err := stream.CloseSend(); err != nil {
				t.Fatal(err)
			}
			var answer []byte
			err = stream.RecvMsg(&answer)
			if st := status.Convert(err); st.Code() != codes.InvalidArgument || !strings.Contains(st.Message(), "invalid request message for this method") {
				t.Errorf("%s, %s: %s: %s", method, name, st.Code(), st.Message())
			}
		}
	}
}

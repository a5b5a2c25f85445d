package rpc

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/pemba-authz/pemba/internal/request/unread"
	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

// TestOnlyListsAreBatched links every stream to a response. The clock stands still, so a second
// message arrives only if it is sent at once.
func TestOnlyListsAreBatched(t *testing.T) {
	streams := 0
	for method := range Policies {
		found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.Replace(method[1:], "/", ".", 1)))
		definition, ok := found.(protoreflect.MethodDescriptor)
		if err != nil || !ok || !definition.IsStreamingServer() {
			continue
		}
		streams++
		list := false
		for _, verb := range []string{"Lookup", "Read", "List", "Export", "Search", "Download"} {
			list = list || strings.Contains(string(definition.Name()), verb)
		}
		faketime.Test(t, func(t *testing.T) {
			arrived := sendTwo(t, method, &grpc.StreamDesc{ServerStreams: true, ClientStreams: definition.IsStreamingClient()})
			if batched := arrived != "12"; batched != list {
				t.Errorf("%s: %q has arrived at once", method, arrived)
			}
		})
	}
	if streams < 30 {
		t.Errorf("found only %d streams", streams)
	}
}

func sendTwo(t *testing.T, method string, d *grpc.StreamDesc) (arrived string) {
	client := httptest.NewRecorder()
	var w unread.Writer
	w.Begin(unread.New(unread.Config{Log: slog.New(slog.DiscardHandler), Heap: func() (int64, bool) { return 0, false }}), client, &http.Request{})
	defer w.Finish()
	open := func(context.Context, *grpc.StreamDesc, *grpc.ClientConn, string, ...grpc.CallOption) (grpc.ClientStream, error) {
		return nil, nil
	}
	if _, err := new(Server).LinkGateway(context.WithValue(t.Context(), unread.WriterKey{}, &w), d, nil, method, open); err != nil {
		t.Fatal(err)
	}
	for _, message := range []string{"1", "2"} {
		if _, err := w.Write([]byte(message)); err != nil {
			t.Fatal(err)
		}
		w.Flush()
	}
	return client.Body.String()
}

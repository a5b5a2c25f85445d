package rpc

// A request in JSON takes many times its size once it is decoded and converted. The methods in this
// file let the HTTP side put that work after authentication, as gRPC does with its messages.

import (
	"context"
	"errors"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/service/spicedb"
)

// Screen returns the error that a call would get for lack of memory or of a valid credential.
// It records only a refusal, after which the caller must not make the call.
func (d *DirectCalls) Screen(ctx context.Context, method string, md metadata.MD) error {
	s := d.server
	if _, err := s.tap(ctx, &tap.Info{FullMethodName: method}); err != nil {
		return err
	}
	ctx = grpc.NewContextWithServerTransportStream(peer.NewContext(ctx, d.peer), &directCall{method: method})
	ctx, _ = s.identify(metadata.NewIncomingContext(ctx, md), method)
	_, err := s.callers.Authenticate(ctx, method)
	if err == nil {
		return nil
	}
	err = s.backend.Status(ctx, method, err)
	s.observeScreened(ctx, method, err)
	return status.Convert(s.withOpenFGACode(ctx, method, err)).Err()
}

func (s *Server) observeScreened(ctx context.Context, method string, err error) {
	found, _ := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.Replace(method[1:], "/", ".", 1)))
	definition, ok := found.(protoreflect.MethodDescriptor)
	if !ok || definition.IsStreamingClient() { // a gateway opens those before it reads, so they record themselves
		return
	}
	kind := "unary"
	if definition.IsStreamingServer() {
		kind = "server_stream"
	}
	m := s.backend.Metrics.Method(method, kind)
	m.Started.Inc()
	s.observe(ctx, m, false, nil, err)
}

// CallBatch is Call for a batch of checks that build makes once the call is authenticated and
// admitted. The items may share their contexts, or values in them, so
// the response does not repeat the items.
func (d *DirectCalls) CallBatch(ctx context.Context, method string, md metadata.MD, build func(context.Context) (proto.Message, error)) (Result, error) {
	call := &directCall{method: method}
	var unbuilt error
	resp, err := d.run(spicedb.WithoutEcho(ctx), d.methods[method], call, md, func(into any) error {
		e := into.(*envelope)
		var request proto.Message
		request, unbuilt = build(e.ctx)
		if unbuilt == nil {
			moveMessage(e.message, request)
		}
		return unbuilt
	})
	result := Result{Header: call.header, Call: call.ended}
	if _, tooLarge := errors.AsType[*apiconv.TooLargeError](unbuilt); tooLarge { // as a status, it would lose its 413
		return result, unbuilt
	}
	if err != nil {
		return result, err
	}
	result.Response = resp.(proto.Message)
	return result, nil
}

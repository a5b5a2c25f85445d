package servertest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
)

// Call sends messages to the method with a name, and returns all responses.
func (h *Harness) Call(ctx context.Context, method string, requests ...proto.Message) (responses []proto.Message, trailer metadata.MD, err error) {
	return h.Invoke(ctx, FindMethod(h, method), requests...)
}

// Invoke is Call with a method descriptor.
func (h *Harness) Invoke(ctx context.Context, m protoreflect.MethodDescriptor, requests ...proto.Message) (responses []proto.Message, trailer metadata.MD, err error) {
	stream, err := h.Conn.NewStream(ctx, &grpc.StreamDesc{
		ClientStreams: m.IsStreamingClient(), ServerStreams: m.IsStreamingServer(),
	}, "/"+string(m.Parent().FullName())+"/"+string(m.Name()))
	if err != nil {
		return nil, nil, err
	}
	for _, r := range requests {
		if err := stream.SendMsg(r); err != nil && !errors.Is(err, io.EOF) {
			return nil, nil, err
		}
	}
	if err := stream.CloseSend(); err != nil {
		return nil, nil, err
	}
	for {
		resp := NewMessage(h, m.Output())
		if err := stream.RecvMsg(resp); err != nil {
			if errors.Is(err, io.EOF) {
				err = nil
			}
			return responses, stream.Trailer(), err
		}
		responses = append(responses, resp)
		if !m.IsStreamingServer() {
			return responses, stream.Trailer(), nil
		}
	}
}

// Services are the services whose methods tests call by name.
var Services = []protoreflect.FullName{
	"authzed.api.v1.PermissionsService", "authzed.api.v1.SchemaService",
	"authzed.api.v1.ExperimentalService", "authzed.api.v1.WatchService",
	"pemba.v1.TransactionService", "pemba.v1.DocumentService", "pemba.v1.BackupService", "pemba.v1.SchemaService", "pemba.v1.ClusterService",
	"pemba.v1.MoveService", "pemba.v1.AccessService",
	"pemba.console.v1.SchemaToolsService", "pemba.console.v1.AssertionService", "pemba.console.v1.HistoryService",
	"pemba.console.v1.SandboxService", "pemba.console.v1.ModelToolsService", "pemba.console.v1.NodeService",
	"pemba.console.v1.BackupService", "pemba.v1.ChangeService", "pemba.v1.ContextualService", "pemba.v1.LookupService",
}

// FindMethod finds a method by its name, or by "SERVICE.NAME" if several services
// have a method with that name.
func FindMethod(t testing.TB, name string) protoreflect.MethodDescriptor {
	t.Helper()
	of, method, qualified := strings.Cut(name, ".")
	if !qualified {
		of = ""
		method = name
	}
	for _, service := range Services {
		if of != "" && string(service.Name()) != of {
			continue
		}
		d, err := protoregistry.GlobalFiles.FindDescriptorByName(service)
		if err != nil {
			t.Fatal(err)
		}
		if m := d.(protoreflect.ServiceDescriptor).Methods().ByName(protoreflect.Name(method)); m != nil {
			return m
		}
	}
	t.Fatalf("no service has the method %s", name)
	return nil
}

// NewMessage returns an empty message of a type.
func NewMessage(t testing.TB, d protoreflect.MessageDescriptor) proto.Message {
	t.Helper()
	typ, err := protoregistry.GlobalTypes.FindMessageByName(d.FullName())
	if err != nil {
		t.Fatal(err)
	}
	return typ.New().Interface()
}

// InvokeEmpty calls a method with an empty request, which most methods refuse, and
// returns the error.
func InvokeEmpty(ctx context.Context, conn *grpc.ClientConn, m protoreflect.MethodDescriptor) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	path := "/" + string(m.Parent().FullName()) + "/" + string(m.Name())
	var req proto.Message = dynamicpb.NewMessage(m.Input())
	if m.Name() == "Watch" { // use a request that is refused, because a watch would not end
		req = &v1.WatchRequest{OptionalObjectTypes: []string{"document"},
			OptionalRelationshipFilters: []*v1.RelationshipFilter{{ResourceType: "document"}}}
	}
	desc := &grpc.StreamDesc{ServerStreams: m.IsStreamingServer(), ClientStreams: m.IsStreamingClient()}
	stream, err := conn.NewStream(ctx, desc, path)
	if err != nil {
		return err
	}
	if err := stream.SendMsg(req); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if err := stream.CloseSend(); err != nil {
		return err
	}
	if err := stream.RecvMsg(dynamicpb.NewMessage(m.Output())); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// Methods returns all methods of the API.
func Methods() []protoreflect.MethodDescriptor {
	var all []protoreflect.MethodDescriptor
	for _, pkg := range []protoreflect.FullName{"authzed.api.v1", "pemba.v1", "pemba.console.v1"} {
		protoregistry.GlobalFiles.RangeFilesByPackage(pkg, func(f protoreflect.FileDescriptor) bool {
			for i := range f.Services().Len() {
				for j := range f.Services().Get(i).Methods().Len() {
					all = append(all, f.Services().Get(i).Methods().Get(j))
				}
			}
			return true
		})
	}
	return all
}

// Replies requires a code, and a text in the responses or the error.
func (h *Harness) Replies(code codes.Code, text, method, request string) {
	h.Helper()
	responses, _, err := h.Call(h.Context(), method, ParseRequest(h, FindMethod(h, method).Input(), request))
	if got := fmt.Sprint(responses, err); status.Code(err) != code || !strings.Contains(got, text) {
		h.Errorf("%s %.300s: got %s, want %v with %q", method, request, got, code, text)
	}
}

// RetryDelay returns the delay in the RetryInfo of a status, or 0.
func RetryDelay(err error) time.Duration {
	for _, d := range status.Convert(err).Details() {
		if r, ok := d.(*errdetails.RetryInfo); ok {
			return r.RetryDelay.AsDuration()
		}
	}
	return 0
}

// FullyConsistent includes all acknowledged writes.
var FullyConsistent = &v1.Consistency{Requirement: &v1.Consistency_FullyConsistent{FullyConsistent: true}}

// ConsistencyModes are the consistency requirements that need no token, by name.
var ConsistencyModes = map[string]*v1.Consistency{
	"minimize_latency": {Requirement: &v1.Consistency_MinimizeLatency{MinimizeLatency: true}},
	"fully_consistent": {Requirement: &v1.Consistency_FullyConsistent{FullyConsistent: true}},
}

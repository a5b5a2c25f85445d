package releases

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// route is a way to reach a server.
type route string

const (
	overGRPC route = "gRPC"
	overHTTP route = "HTTP"
	overCLI  route = "CLI"
)

func apiRoutes() []route { return []route{overGRPC, overHTTP} }
func allRoutes() []route { return []route{overGRPC, overHTTP, overCLI} }

// The prefixes of method names.
const (
	permissionsService = "authzed.api.v1.PermissionsService."
	schemaService      = "authzed.api.v1.SchemaService."
	watchService       = "authzed.api.v1.WatchService."
	openFGAService     = "openfga.v1.OpenFGAService."
)

// callTimeout ends a call that hangs, such as a watch that misses its last change.
const callTimeout = 5 * time.Minute

// object is a JSON object. Responses of all routes are compared as JSON.
type object = map[string]any

// refusal is an error that the product returned.
type refusal struct {
	code    string // the gRPC code, HTTP status or exit code, and the reason if there is one
	message string
}

func (r *refusal) Error() string { return r.code + ": " + r.message }

// call returns all responses of an RPC. Only a client stream has several requests.
func (s *side) call(via route, method string, requests ...proto.Message) ([]any, error) {
	responses := []any{}
	err := s.stream(via, method, requests, func(response any) bool {
		responses = append(responses, response)
		return true
	})
	return responses, err
}

// unary returns the only response of an RPC.
func (s *side) unary(via route, method string, requests ...proto.Message) (any, error) {
	responses, err := s.call(via, method, requests...)
	if err != nil {
		return nil, err
	}
	if len(responses) != 1 {
		return nil, fmt.Errorf("%s returned %d responses", method, len(responses))
	}
	return responses[0], nil
}

// stream passes the responses of an RPC to yield, until that returns false.
func (s *side) stream(via route, method string, requests []proto.Message, yield func(any) bool) error {
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(method))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(s.ctx, callTimeout)
	defer cancel()
	descriptor := found.(protoreflect.MethodDescriptor)
	if via == overHTTP {
		return s.streamHTTP(ctx, descriptor, requests, yield)
	}
	return grpcRefusal(s.streamGRPC(ctx, descriptor, requests, yield))
}

func (s *side) streamGRPC(ctx context.Context, method protoreflect.MethodDescriptor, requests []proto.Message, yield func(any) bool) error {
	responseType, err := protoregistry.GlobalTypes.FindMessageByName(method.Output().FullName())
	if err != nil {
		return err
	}
	path := fmt.Sprintf("/%s/%s", method.Parent().FullName(), method.Name())
	if s.allowsGain {
		ctx = metadata.AppendToOutgoingContext(ctx, allowGainHeader, "true")
	}
	stream, err := s.conn.NewStream(s.authorized(ctx), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, path)
	if err != nil {
		return err
	}
	for _, request := range requests {
		err := stream.SendMsg(request)
		if errors.Is(err, io.EOF) {
			break // RecvMsg reports why
		}
		if err != nil {
			return err
		}
	}
	if err := stream.CloseSend(); err != nil {
		return err
	}
	for {
		response := responseType.New().Interface()
		err := stream.RecvMsg(response)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		value, err := messageAsJSON(response)
		if err != nil || !yield(value) {
			return err
		}
	}
}

// authorized adds the side's key, if it has one, to the gRPC calls of a context.
func (s *side) authorized(ctx context.Context) context.Context {
	if s.token == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+s.token)
}

// messageAsJSON includes empty fields, which would otherwise pass for new ones once they are set.
func messageAsJSON(message proto.Message) (any, error) {
	text, err := protojson.MarshalOptions{EmitUnpopulated: true}.Marshal(message)
	if err != nil {
		return nil, err
	}
	var value any
	err = json.Unmarshal(text, &value)
	return value, err
}

func grpcRefusal(err error) error {
	s, ok := status.FromError(err)
	if err == nil || !ok {
		return err
	}
	r := &refusal{code: s.Code().String(), message: s.Message()}
	for _, detail := range s.Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok {
			r.code += " " + info.Reason
		}
	}
	return r
}

// streamHTTP uses the path that the method's proto declares.
func (s *side) streamHTTP(ctx context.Context, method protoreflect.MethodDescriptor, requests []proto.Message, yield func(any) bool) error {
	var body []byte
	for _, request := range requests {
		text, err := protojson.Marshal(request)
		if err != nil {
			return err
		}
		body = append(append(body, text...), '\n')
	}
	rule := proto.GetExtension(method.Options(), annotations.E_Http).(*annotations.HttpRule)
	response, err := s.send(ctx, rule.GetPost(), body)
	if err != nil {
		return err
	}
	defer func() { _ = response.Close() }()
	decoder := json.NewDecoder(response)
	for {
		var value any
		err := decoder.Decode(&value)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if method.IsStreamingServer() {
			if failure := field(value, "error"); failure != nil {
				return &refusal{code: "error in the stream", message: encode(failure)}
			}
			value = field(value, "result")
		}
		if !yield(value) {
			return nil
		}
	}
}

// post sends JSON to a path that has no proto here.
func (s *side) post(path string, request object) (any, error) {
	ctx, cancel := context.WithTimeout(s.ctx, callTimeout)
	defer cancel()
	response, err := s.send(ctx, path, []byte(encode(request)))
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Close() }()
	values, err := decodeAll(response)
	if err != nil {
		return nil, err
	}
	if len(values) != 1 {
		return nil, fmt.Errorf("%s returned %d values", path, len(values))
	}
	return values[0], nil
}

func (s *side) send(ctx context.Context, path string, body []byte) (io.ReadCloser, error) {
	url := s.url + strings.ReplaceAll(path, "{store_id}", s.store)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	if s.allowsGain {
		request.Header.Set(allowGainHeader, "true")
	}
	if s.token != "" {
		request.Header.Set("Authorization", "Bearer "+s.token)
	}
	return s.do(request)
}

// do returns the body of a successful response, which the caller must close.
func (s *side) do(request *http.Request) (io.ReadCloser, error) {
	response, err := s.http.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode < http.StatusMultipleChoices {
		return response.Body, nil
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, err
	}
	return nil, &refusal{code: response.Status, message: strings.TrimSpace(string(text))}
}

// field returns a nested field of a JSON value, or nil.
func field(value any, path ...string) any {
	for _, name := range path {
		fields, _ := value.(object)
		value = fields[name]
	}
	return value
}

func textField(value any, path ...string) string {
	text, _ := field(value, path...).(string)
	return text
}

func listField(value any, path ...string) []any {
	list, _ := field(value, path...).([]any)
	return list
}

func encode(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err) // the work has only JSON values
	}
	return string(text)
}

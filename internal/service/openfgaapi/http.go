package openfgaapi

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
)

// Path begins every path of the API over HTTP.
const Path = "/stores"

// sdkRequest is the header from which OpenFGA's SDKs take the request id for their errors.
const sdkRequest = "fga-request-id"

// RequestHeaders returns the headers that clients of this API send, besides the usual ones.
func RequestHeaders() []string {
	return []string{headers.At, headers.Where, headers.Limit, headers.Next, headers.IfVersion, "x-openfga-client-method", "x-openfga-client-bulk-request-id"}
}

// ResponseHeaders returns the headers that this API adds to its responses.
func ResponseHeaders() []string {
	return []string{openfga.HeaderStore, openfga.HeaderModel, headers.ZedToken, headers.Next, sdkRequest, headers.At, headers.Where}
}

// Gateway is what the HTTP side shares with the other APIs of the server.
type Gateway struct {
	PassHeader runtime.HeaderMatcherFunc                                       // which headers of a request reach the call
	Succeeded  func(context.Context, http.ResponseWriter, proto.Message) error // adds headers to a response
	RetryAfter func(http.Header, error)                                        // sets Retry-After, if a retry helps
	JSON       runtime.Marshaler                                               // nil: the default of grpc-gateway
	Rewrite    runtime.ForwardResponseRewriter                                 // nil: responses go to JSON as they are

	// Wrap, unless it is nil, returns a handler to use instead of the gateway.
	Wrap func(gateway *runtime.ServeMux, passHeader runtime.HeaderMatcherFunc) http.Handler
}

// Handler serves the API over HTTP, by calls on a connection. Requests must have an
// X-Request-Id.
func (g Gateway) Handler(conn *grpc.ClientConn) (http.Handler, error) {
	requests := map[string]string{} // by canonical name, because converting one allocates
	for _, name := range RequestHeaders() {
		requests[http.CanonicalHeaderKey(name)] = name
	}
	responses := map[string]string{}
	for _, name := range ResponseHeaders() {
		responses[name] = http.CanonicalHeaderKey(name)
	}
	passHeader := func(key string) (string, bool) {
		if name, ok := requests[key]; ok {
			return name, true
		}
		return g.PassHeader(key)
	}
	options := []runtime.ServeMuxOption{
		runtime.WithIncomingHeaderMatcher(passHeader),
		runtime.WithOutgoingHeaderMatcher(func(name string) (string, bool) {
			key, ok := responses[name]
			return key, ok
		}),
		runtime.WithForwardResponseOption(g.Succeeded), runtime.WithForwardResponseOption(setStatus),
		runtime.WithForwardResponseRewriter(g.Rewrite),
		runtime.WithErrorHandler(g.answerError), runtime.WithStreamErrorHandler(streamError),
		runtime.WithDisablePathLengthFallback(), // otherwise a POST with curl's default Content-Type may count as a GET
	}
	if g.JSON != nil {
		options = append(options, runtime.WithMarshalerOption(runtime.MIMEWildcard, g.JSON))
	}
	mux := runtime.NewServeMux(options...)
	err := fga.RegisterOpenFGAServiceHandler(context.Background(), mux, conn)
	var handler http.Handler = mux
	if g.Wrap != nil {
		handler = g.Wrap(mux, passHeader)
	}
	requestID := http.CanonicalHeaderKey("x-request-id")
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header()[responses[sdkRequest]] = []string{r.Header.Get(requestID)}
		handler.ServeHTTP(w, r)
	}), err
}

func setStatus(_ context.Context, w http.ResponseWriter, resp proto.Message) error {
	switch resp.(type) {
	case *fga.CreateStoreResponse, *fga.WriteAuthorizationModelResponse:
		w.WriteHeader(http.StatusCreated)
	case *fga.DeleteStoreResponse, *fga.WriteAssertionsResponse:
		w.WriteHeader(http.StatusNoContent)
	}
	return nil
}

func (g Gateway) answerError(ctx context.Context, _ *runtime.ServeMux, _ runtime.Marshaler, w http.ResponseWriter, r *http.Request, err error) {
	if body, ok := r.Body.(interface{ Refusal() error }); ok && body.Refusal() != nil { // the gateway took it for bad JSON
		err = body.Refusal()
	}
	if e, ok := errors.AsType[*runtime.HTTPStatusError](err); ok { // a malformed path
		err = openfga.Invalid("%v", e.Err)
	}
	c := openfga.CodeOf(err)
	message := status.Convert(err).Message()
	if status.Code(err) == codes.InvalidArgument {
		c, message = brokenRule(message)
	}
	md, _ := runtime.ServerMetadataFromContext(ctx)
	for _, key := range []string{openfga.HeaderStore, openfga.HeaderModel} {
		if values := md.HeaderMD.Get(key); len(values) > 0 {
			w.Header().Set(key, values[0])
		}
	}
	g.RetryAfter(w.Header(), err)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(httpStatus(c, err, w.Header().Get("Retry-After") != ""))
	// An error means that the client is gone.
	_ = json.NewEncoder(w).Encode(map[string]string{"code": c.Name(), "message": message})
}

func httpStatus(c openfga.Code, err error, retry bool) int {
	switch plain := c.Plain(); {
	case c.IsInput(), reason.EvaluationLimit.Matches(err): // the SDKs would repeat it after 429 or 500
		return http.StatusBadRequest
	case plain == codes.Unimplemented:
		return http.StatusNotFound
	case plain == codes.ResourceExhausted && retry: // overload, which the SDKs take for a rate limit
		return http.StatusTooManyRequests
	case fga.InternalErrorCode_name[int32(c)] != "":
		return http.StatusInternalServerError
	default:
		return runtime.HTTPStatusFromCode(plain)
	}
}

// streamError returns the error in a stream, where OpenFGA uses the codes of gRPC.
func streamError(_ context.Context, err error) *status.Status {
	c := openfga.CodeOf(err)
	message := status.Convert(err).Message()
	if c.IsInput() {
		return status.New(codes.InvalidArgument, message)
	}
	if reason.EvaluationLimit.Matches(err) {
		return status.New(codes.FailedPrecondition, message)
	}
	return status.New(c.Plain(), message)
}

// brokenRule returns the code and the message that an error of Validate has over HTTP. It
// arrives there as text, whose last cause names the field.
func brokenRule(message string) (openfga.Code, string) {
	const cause = " | caused by: "
	if i := strings.LastIndex(message, cause); i >= 0 {
		message = message[i+len(cause):]
	}
	_, rule, _ := strings.Cut(message, ".")
	for start, c := range map[string]fga.ErrorCode{
		"TupleKey: value is required":                  fga.ErrorCode_tuple_key_value_not_specified,
		"TypeDefinitions: value must contain at least": fga.ErrorCode_type_definitions_too_few_items,
		"Type: value does not match":                   fga.ErrorCode_type_invalid_pattern,
		"PageSize: value must be":                      fga.ErrorCode_page_size_invalid,
		"Assertions: value must contain no more":       fga.ErrorCode_assertions_too_many_items,
	} {
		if strings.HasPrefix(rule, start) {
			return openfga.Code(c), message
		}
	}
	return openfga.Code(fga.ErrorCode_validation_error), message
}

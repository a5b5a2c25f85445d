package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// tooLargeError refuses an HTTP request because of its size, with status 413.
// Status 429 would tell the client to retry, which does not help.
type tooLargeError struct{ what, flag string }

func (e *tooLargeError) Error() string { return e.what + e.flag }

// GRPCStatus returns the status for the body of the answer.
func (e *tooLargeError) GRPCStatus() *status.Status {
	return status.New(codes.InvalidArgument, e.Error())
}

// boundedBody is the body of a request. Reading fails when it is too large.
type boundedBody struct {
	io.ReadCloser
	fault error // a *tooLargeError as soon as the body is known to be too large
	most  int64
}

// bound limits the size of the body of a request.
func bound(w http.ResponseWriter, r *http.Request, most int64) *boundedBody {
	b := &boundedBody{ReadCloser: http.MaxBytesReader(w, r.Body, most), most: most}
	if r.ContentLength > most { // refuse it before reading any of it
		b.fault = b.tooLarge()
	}
	r.Body = b
	return b
}

func (b *boundedBody) tooLarge() error {
	return &tooLargeError{what: fmt.Sprintf("the body of the request is too large: at most %d bytes are allowed", b.most)}
}

func (b *boundedBody) Read(p []byte) (int, error) {
	if b.fault != nil {
		return 0, b.fault
	}
	n, err := b.ReadCloser.Read(p)
	if _, over := errors.AsType[*http.MaxBytesError](err); over {
		b.fault = b.tooLarge()
		err = b.fault
	}
	return n, err
}

// importPaths are the paths whose body is a stream of messages.
var importPaths = map[string]bool{
	"/v1/relationships/importbulk":              true,
	"/v1/experimental/relationships/bulkimport": true,
}

func limitBody(limit int64, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		most := limit
		if importPaths[r.URL.Path] {
			most *= importBodies
		}
		bound(w, r, most)
		ctx := context.WithValue(r.Context(), answerKey{}, w.Header())
		if r.URL.RawQuery != "" {
			ctx = context.WithValue(ctx, queryKey{}, r.URL.RawQuery)
		}
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

// answerKey is the context key for the header of the response.
type answerKey struct{}

// unbuffered tells nginx to pass each message of a stream on at once. By default it waits
// for a full buffer, which delays the changes of a watch indefinitely.
func unbuffered(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, next grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
	if h, ok := ctx.Value(answerKey{}).(http.Header); ok && d.ServerStreams {
		h.Set("X-Accel-Buffering", "no")
	}
	return next(ctx, d, conn, method, options...)
}

// checkMessages refuses misspelt query parameters, and messages that are too large. For
// those, gRPC would answer with RESOURCE_EXHAUSTED, which tells clients to retry.
func (s *Server) checkMessages() []grpc.DialOption {
	most := s.limits.Message
	check := func(m any) error {
		if m, ok := m.(generated); ok && m.SizeVT() < most/4 { // faster, but not exact for numbers in contexts
			return nil
		}
		if m, ok := m.(proto.Message); ok {
			if size := proto.Size(m); size > most {
				return &tooLargeError{fmt.Sprintf("the request is too large: it has %d bytes as a gRPC message, and at most %d are allowed", size, most), " (--max-message-bytes)"}
			}
		}
		return nil
	}
	return []grpc.DialOption{
		grpc.WithUnaryInterceptor(func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, next grpc.UnaryInvoker, options ...grpc.CallOption) error {
			if err := cmp.Or(check(req), s.unknown.checkQuery(ctx, req.(proto.Message).ProtoReflect().Descriptor())); err != nil {
				return err
			}
			return next(ctx, method, req, reply, conn, options...)
		}),
		grpc.WithStreamInterceptor(func(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, next grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
			stream, err := next(ctx, d, conn, method, options...)
			return &checkedStream{stream, check}, err
		}),
	}
}

// checkedStream checks each message before it is sent.
type checkedStream struct {
	grpc.ClientStream
	check func(any) error
}

func (s *checkedStream) SendMsg(m any) error {
	if err := s.check(m); err != nil {
		return err
	}
	return s.ClientStream.SendMsg(m)
}

// answerError answers a failed request of the JSON gateway. Unlike the default of
// the gateway, it uses status 413 for requests that are too large, and sets
// Retry-After.
func answerError(ctx context.Context, mux *runtime.ServeMux, m runtime.Marshaler, w http.ResponseWriter, r *http.Request, err error) {
	if b, ok := r.Body.(*boundedBody); ok && b.fault != nil {
		err = b.fault
	}
	setRetryAfter(w.Header(), err)
	if _, ok := errors.AsType[*tooLargeError](err); ok {
		err = &runtime.HTTPStatusError{HTTPStatus: http.StatusRequestEntityTooLarge, Err: err}
	}
	runtime.DefaultHTTPErrorHandler(ctx, mux, m, w, r, err)
}

// answerStreamError does the same for streams, whose header may already have been
// sent.
func answerStreamError(ctx context.Context, err error) *status.Status {
	if h, ok := ctx.Value(answerKey{}).(http.Header); ok {
		setRetryAfter(h, err)
	}
	return status.Convert(err)
}

// setRetryAfter sets the header Retry-After from the RetryInfo of an error, in
// whole seconds.
func setRetryAfter(h http.Header, err error) {
	for _, detail := range status.Convert(err).Details() {
		if d, ok := detail.(*errdetails.RetryInfo); ok {
			wait := d.RetryDelay.AsDuration()
			h.Set("Retry-After", strconv.FormatInt(int64((wait+time.Second-1)/time.Second), 10))
		}
	}
}

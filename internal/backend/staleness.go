package backend

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
)

// stalenessHeader is the canonical form of headers.Staleness in HTTP.
const stalenessHeader = "Pemba-Staleness-Ms"

var _ replica.Reader = (*Call)(nil)

// Reads implements replica.Reader. If a call reads several states, the oldest
// counts.
func (c *Call) Reads(ctx context.Context, age time.Duration) {
	ms := int64((age + time.Millisecond - 1) / time.Millisecond)
	for {
		old := c.Staleness.Load()
		if old > ms {
			return
		}
		if c.Staleness.CompareAndSwap(old, ms+1) {
			if c.Stream && old == 0 {
				// This fails after the first message, when the header can no longer
				// change.
				_ = grpc.SetHeader(ctx, metadata.MD{headers.Staleness: {strconv.FormatInt(ms, 10)}})
			}
			return
		}
	}
}

// TellStaleness copies the staleness to the HTTP header.
func TellStaleness(ctx context.Context, w http.ResponseWriter, _ proto.Message) error {
	if md, ok := runtime.ServerMetadataFromContext(ctx); ok {
		CopyFreshness(w.Header(), md.HeaderMD, md.TrailerMD)
	}
	return nil
}

// CopyFreshness copies the metadata that tell how old an answer is: its staleness, and the earlier
// revision that the request selected.
func CopyFreshness(to http.Header, from ...metadata.MD) {
	for _, md := range from {
		if values := md[headers.Staleness]; len(values) > 0 {
			to[stalenessHeader] = values[:1:1]
		}
		if values := md[headers.At]; len(values) > 0 {
			to.Set(headers.At, values[0])
		}
	}
}

// SetStaleness writes the staleness of a finished unary call to an HTTP header. c may be nil.
func (c *Call) SetStaleness(to http.Header) {
	if c == nil {
		return
	}
	if age := c.Staleness.Load(); age != 0 {
		to[stalenessHeader] = []string{strconv.FormatInt(age-1, 10)}
	}
}

// PassOut returns the name that metadata of a response has in the HTTP header.
func PassOut(key string) (string, bool) {
	if key == headers.Staleness || key == headers.EncodedIDs || key == headers.Retention || key == headers.KeptBans || key == headers.RemainingStores {
		return key, true
	}
	return runtime.MetadataHeaderPrefix + key, true
}

// HeaderKey is the context key for the header of the HTTP response.
type HeaderKey struct{}

// TellingConn is a connection that copies the freshness of each stream to the HTTP
// header in its context.
type TellingConn struct{ grpc.ClientConnInterface }

// NewStream implements grpc.ClientConnInterface.
func (c TellingConn) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	s, err := c.ClientConnInterface.NewStream(ctx, desc, method, opts...)
	if to, ok := ctx.Value(HeaderKey{}).(http.Header); ok && err == nil {
		s = &tellingStream{ClientStream: s, to: to}
	}
	return s, err
}

type tellingStream struct {
	grpc.ClientStream
	to   http.Header
	told bool
}

// RecvMsg implements grpc.ClientStream.
func (s *tellingStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	if s.told {
		return err
	}
	s.told = true
	if md, fault := s.Header(); fault == nil { // the header is available after the first message
		CopyFreshness(s.to, md)
	}
	return err
}

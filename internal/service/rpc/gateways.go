package rpc

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/request/grpcconn"
	"github.com/pemba-authz/pemba/internal/request/unread"
)

// GatewayWindow is how many bytes of a stream the gateway buffers while its client does not read.
const GatewayWindow = 256 << 10

// gateways leads from a stream in the pipe to the HTTP response that it feeds.
type gateways struct {
	last    atomic.Uint64
	writers sync.Map // *unread.Writer by number, for the duration of the stream
}

// LinkGateway is a grpc.StreamClientInterceptor for the pipe of the HTTP gateway.
func (s *Server) LinkGateway(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, next grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
	number := strconv.FormatUint(s.gateways.last.Add(1), 10)
	if w, ok := ctx.Value(unread.WriterKey{}).(*unread.Writer); ok {
		s.gateways.writers.Store(number, w)
		context.AfterFunc(ctx, func() { s.gateways.writers.Delete(number) })
		if isList(d, method) {
			w.Batch()
			options = append(options, grpc.ForceCodecV2(resultCodec{encoding.GetCodecV2(proto.Name)}))
		}
	}
	stream, err := next(metadata.AppendToOutgoingContext(ctx, headers.GatewayResponse, number), d, conn, method, options...)
	if err != nil {
		return nil, err
	}
	return gatewayStream{stream}, nil
}

// isList reports whether a stream only returns the results of one request, and then ends. The
// clients of other streams wait for each message: a change, a receipt or a report of progress.
func isList(d *grpc.StreamDesc, method string) bool {
	return d.ServerStreams && !d.ClientStreams && !PolicyOf(method).Has(Watches|Writes|ReportsProgress)
}

// gatewayStream explains a reset of the pipe's stream, which means nothing to a client of HTTP.
type gatewayStream struct{ grpc.ClientStream }

func (s gatewayStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	if err != nil && grpcconn.IsReset(err) {
		return errStalled.GRPCStatus().Err()
	}
	return err
}

// writerOf returns the HTTP response of a stream, or nil.
func (g *gateways) writerOf(ctx context.Context) *unread.Writer {
	numbers := metadata.ValueFromIncomingContext(ctx, headers.GatewayResponse)
	if len(numbers) == 0 {
		return nil
	}
	found, ok := g.writers.Load(numbers[len(numbers)-1]) // any others come from the client
	if !ok {
		return nil
	}
	return found.(*unread.Writer)
}

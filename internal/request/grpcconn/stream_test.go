package grpcconn

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/iotest"
	"time"

	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	_ "google.golang.org/grpc/encoding/gzip"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/internal/testenv"
)

const messageSize = 256 << 10

// serve answers every call with one large message, over TLS. open returns when the handler has sent it.
func serve(t *testing.T) (conn *grpc.ClientConn, open func(context.Context, ...grpc.CallOption) (grpc.ClientStream, *Stream)) {
	web := httptest.NewTLSServer(nil) // for its certificate
	web.Close()
	message := make([]byte, messageSize)
	_, _ = rand.NewChaCha8([32]byte{}).Read(message[:messageSize/2]) // it never fails
	tracked := make(chan *Stream, 1)
	creds := Credentials(credentials.NewTLS(&tls.Config{Certificates: web.TLS.Certificates}), nil)
	g := grpc.NewServer(grpc.Creds(creds), grpc.UnknownServiceHandler(func(_ any, ss grpc.ServerStream) error {
		s := Track(ss.Context())
		defer func() { tracked <- s }()
		if s != nil {
			s.Add(messageSize)
		}
		return ss.SendMsg(wrapperspb.Bytes(message))
	}))
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = g.Serve(listener) }() // it fails only after Stop
	t.Cleanup(g.Stop)
	conn, err = grpc.NewClient(listener.Addr().String(), grpc.WithStaticStreamWindowSize(64<<10),
		grpc.WithTransportCredentials(credentials.NewTLS(web.Client().Transport.(*http.Transport).TLSClientConfig)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() }) // a test may have closed it
	return conn, func(ctx context.Context, options ...grpc.CallOption) (grpc.ClientStream, *Stream) {
		t.Helper()
		stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, "/test/Call", options...)
		if err != nil {
			t.Fatal(err)
		}
		s := <-tracked
		if s == nil {
			t.Fatal("the stream is not tracked; has grpc-go moved its ID?")
		}
		if queued, _ := s.Queued(); queued != messageSize {
			t.Fatalf("%d bytes are queued before the client reads", queued)
		}
		return stream, s
	}
}

func wantFreed(t *testing.T, when string, s *Stream) {
	t.Helper()
	testenv.Eventually(t, "the queue is freed "+when, func() bool {
		queued, _ := s.Queued()
		return queued == 0
	})
}

func TestQueueIsFreed(t *testing.T) {
	conn, open := serve(t)
	for _, options := range [][]grpc.CallOption{nil, {grpc.UseCompressor("gzip")}} {
		stream, s := open(t.Context(), options...)
		if err := stream.RecvMsg(&wrapperspb.BytesValue{}); err != nil {
			t.Fatal(err)
		}
		wantFreed(t, "by reading", s)
		if _, moves := s.Queued(); moves < 4 {
			t.Errorf("a large message made %d moves", moves)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	_, s := open(ctx)
	cancel()
	wantFreed(t, "by cancelling", s)
	testenv.Eventually(t, "no stream is tracked", func() bool { return s.conn.tracked.Load() == 0 })
	_, s = open(t.Context())
	if err := conn.Close(); err != nil {
		t.Fatal(err)
	}
	wantFreed(t, "by closing", s)
}

func TestResetEndsOneStream(t *testing.T) {
	_, open := serve(t)
	bystander, kept := open(t.Context())
	for range 20 {
		stream, s := open(t.Context())
		s.Reset()
		wantFreed(t, "by a reset", s)
		if err := stream.RecvMsg(&wrapperspb.BytesValue{}); !IsReset(err) || s.conn != kept.conn {
			t.Fatalf("a stream that was reset: %v; on the same connection: %v", err, s.conn == kept.conn)
		}
	}
	var got wrapperspb.BytesValue
	if err := bystander.RecvMsg(&got); err != nil || len(got.Value) != messageSize {
		t.Errorf("the bystander got %d bytes: %v", len(got.Value), err)
	}
}

// scriptedConn reads from a reader, and discards what is written.
type scriptedConn struct {
	net.Conn
	from io.Reader
}

func (c *scriptedConn) Read(p []byte) (int, error)    { return c.from.Read(p) }
func (*scriptedConn) Write(p []byte) (int, error)     { return len(p), nil }
func (*scriptedConn) SetReadDeadline(time.Time) error { return nil }

// TestResetPosition asks for a reset after every byte that the client sends.
func TestResetPosition(t *testing.T) {
	frames := bytes.NewBufferString(http2.ClientPreface)
	gaps := []int{frames.Len()}
	gap := func(errs ...error) {
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
		gaps = append(gaps, frames.Len())
	}
	f := http2.NewFramer(frames, nil)
	gap(f.WriteSettings())
	gap(f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: []byte("a")}), f.WriteContinuation(1, true, []byte("b")))
	gap(f.WriteData(1, false, make([]byte, 300)))
	all := frames.Bytes()
	for at := range all {
		for _, from := range []io.Reader{bytes.NewReader(all), iotest.OneByteReader(bytes.NewReader(all))} {
			c := newConn(&scriptedConn{from: from})
			s := &Stream{conn: c, id: 1}
			before, err := io.ReadAll(io.LimitReader(c, int64(at)))
			s.Reset()
			after, laterErr := io.ReadAll(c)
			i, _ := slices.BinarySearch(gaps, at)
			want := slices.Concat(all[:gaps[i]], resetFrames([]*Stream{s}), all[gaps[i]:])
			if got := slices.Concat(before, after); !bytes.Equal(got, want) || err != nil || laterErr != nil {
				t.Fatalf("asked after %d bytes: %v, %v\n got %x\nwant %x", at, err, laterErr, got, want)
			}
		}
	}
}

func TestCancelledQueueIsHeldByABlockedWrite(t *testing.T) {
	near, far := net.Pipe()
	c := newConn(near)
	s := &Stream{conn: c, id: 1}
	s.Add(100)
	written := make(chan error, 1)
	go func() {
		_, err := c.Write([]byte{0})
		written <- err
	}()
	testenv.Eventually(t, "the write is blocked", func() bool { return c.writes.Load() == 1 })
	s.Cancelled()
	if queued, _ := s.Queued(); queued != 100 {
		t.Errorf("%d bytes are queued during the write", queued)
	}
	if _, err := far.Read(make([]byte, 1)); errors.Join(err, <-written) != nil {
		t.Fatal("the write has failed")
	}
	wantFreed(t, "after the write", s)
}

func TestOtherCallsAllocateNothing(t *testing.T) {
	var frames bytes.Buffer
	if err := http2.NewFramer(&frames, nil).WriteData(1001, false, make([]byte, 20)); err != nil {
		t.Fatal(err)
	}
	c := newConn(&scriptedConn{})
	c.tracked.Add(1)
	c.streams.Store(uint32(1), &Stream{})
	if n := testing.AllocsPerRun(100, func() { _, _ = c.Write(frames.Bytes()) }); n != 0 { // the connection never fails
		t.Errorf("%v allocations beside a tracked stream", n)
	}
}

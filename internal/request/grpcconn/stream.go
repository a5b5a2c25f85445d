package grpcconn

import (
	"context"
	"encoding/binary"
	"reflect"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"
)

const (
	prefixSize = 5 // of a gRPC message: a flag for compression, and the length

	// moveSize is how many bytes of a long message count as progress.
	moveSize = 16 << 10
)

// Stream knows which messages of a response grpc-go still holds. It counts whole messages, because
// they are freed as a whole, and have another length on the wire if they are compressed.
type Stream struct {
	conn *Conn
	id   uint32

	mu    sync.Mutex
	costs []int64 // of the queued messages, from index first
	first int
	bytes int64 // their sum
	moves int64

	prefix  [prefixSize]byte // of the message that is being written
	filled  int              // bytes of prefix that were written
	left    int              // bytes of that message that remain
	unmoved int              // bytes that were written since the last move

	forgotten bool
	blockedBy uint64 // if forgotten: the value of Conn.writes until which the queue is still held
}

// Track follows the response of a call. It must precede the first message. It returns nil if the
// call did not arrive on a Conn.
func Track(ctx context.Context) *Stream {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return nil
	}
	local, ok := p.LocalAddr.(localAddr)
	if !ok {
		return nil
	}
	id := streamID(grpc.ServerTransportStreamFromContext(ctx))
	if id == 0 {
		return nil
	}
	s := &Stream{conn: local.conn, id: id}
	s.conn.tracked.Add(1)
	s.conn.streams.Store(id, s)
	return s
}

// streamID reads a field that grpc-go does not export, or returns 0. The tests of this package fail
// if an upgrade moves it.
func streamID(stream grpc.ServerTransportStream) uint32 {
	v := reflect.Indirect(reflect.ValueOf(stream))
	for _, name := range []string{"Stream", "id"} {
		if v.Kind() != reflect.Struct {
			return 0
		}
		v = v.FieldByName(name)
	}
	if v.Kind() != reflect.Uint32 {
		return 0
	}
	return uint32(v.Uint())
}

// Conn returns the stream's connection.
func (s *Stream) Conn() *Conn { return s.conn }

// Add records the memory of a message, before it is sent.
func (s *Stream) Add(cost int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.first > len(s.costs)/2 {
		s.costs = append(s.costs[:0], s.costs[s.first:]...)
		s.first = 0
	}
	s.costs = append(s.costs, cost)
	s.bytes += cost
}

// Withdraw undoes the last Add, after sending has failed.
func (s *Stream) Withdraw() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if last := len(s.costs) - 1; last >= s.first {
		s.bytes -= s.costs[last]
		s.costs = s.costs[:last]
	}
}

// Queued returns the memory of the messages that are not yet freed, and a number that grows
// while the client takes them.
func (s *Stream) Queued() (bytes, moves int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	blocked := s.blockedBy%2 == 1 && s.blockedBy == s.conn.writes.Load()
	if s.conn.closed.Load() || (s.forgotten && !blocked) {
		return 0, s.moves
	}
	return s.bytes, s.moves
}

// Reset ends the stream and frees its queue, some time later. That never happens if the client stops
// in the middle of a frame, or no longer reads the connection: only closing it helps then.
func (s *Stream) Reset() { s.conn.requestReset(s) }

// Cancelled records that the client has reset the stream. Conn notices that itself, unless
// it preceded Track.
func (s *Stream) Cancelled() { s.forget(s.conn.writes.Load()) }

func (s *Stream) forget(blockedBy uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.forgotten {
		return
	}
	s.forgotten = true
	s.blockedBy = blockedBy
	s.conn.streams.Delete(s.id)
	s.conn.tracked.Add(-1)
}

// wrote follows the messages in a part of a DATA frame, which grpc-go never pads.
func (s *Stream) wrote(p []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unmoved += len(p)
	if s.unmoved >= moveSize {
		s.unmoved = 0
		s.moves++
	}
	for len(p) > 0 {
		if s.filled < prefixSize {
			n := copy(s.prefix[s.filled:], p)
			p = p[n:]
			s.filled += n
			if s.filled < prefixSize {
				return
			}
			s.left = int(binary.BigEndian.Uint32(s.prefix[1:]))
		}
		n := min(s.left, len(p))
		p = p[n:]
		s.left -= n
		if s.left == 0 {
			s.endMessage()
		}
	}
}

func (s *Stream) endMessage() {
	s.filled = 0
	s.moves++
	if s.first < len(s.costs) {
		s.bytes -= s.costs[s.first]
		s.first++
	}
}

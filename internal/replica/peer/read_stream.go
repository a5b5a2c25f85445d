package peer

import (
	"bufio"
	"context"
	"errors"
	"net"
	"os"
	"time"

	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"

	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// A follower calls ReadIndex for every batch of consistent reads, and gRPC's headers and goroutines
// cost more than those reads. So these calls have a connection of their own, on which requests and
// responses alternate, each preceded by its length. One goroutine on each side does all the work.
//
// Invariants:
//   - A stream carries one call at a time, and is closed unless that call gets its response. So a
//     response never reaches a later call, whose reads it would not prove anything about.
//   - The stream is only a shortcut. A call uses gRPC if the stream is missing, busy or fails.
//     Repeating ReadIndex is safe, because it changes nothing.
//   - A stream is dialed only after a response has offered it, so older members never see one.

// redialStreamAfter is the pause after an attempt to dial a stream has failed.
const redialStreamAfter = time.Second

// streamPatience is how long a call waits on a stream before it uses gRPC. A stream has no pings,
// and all consistent reads of a member queue behind its call, so this is well below their own limit.
const streamPatience = time.Second

// readStream is one end of such a connection.
type readStream struct {
	conn net.Conn
	in   *bufio.Reader
	out  *bufio.Writer
}

func newReadStream(c net.Conn) *readStream {
	return &readStream{conn: c, in: bufio.NewReader(c), out: bufio.NewWriter(c)}
}

func (s *readStream) send(m proto.Message) error {
	if _, err := protodelim.MarshalTo(s.out, m); err != nil {
		return err
	}
	return s.out.Flush()
}

func (s *readStream) receive(m proto.Message, within time.Duration) error {
	if err := s.conn.SetReadDeadline(time.Now().Add(within)); err != nil {
		return err
	}
	return protodelim.UnmarshalFrom(s.in, m)
}

// callOnStream reports whether the stream to a member has delivered the response.
func (n *Network) callOnStream(ctx context.Context, k *kept, request, response proto.Message) bool {
	s := k.idleStream.Swap(nil)
	if s == nil {
		return false
	}
	stop := context.AfterFunc(ctx, func() { _ = s.conn.Close() })
	err := s.send(request)
	if err == nil {
		err = s.receive(response, streamPatience)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) && n.failures.tell(streamSilent, time.Now()) {
		n.config.Logger.Warn("no response on the connection for consistent reads: it has lost packets, or the leader is slow; using another connection",
			"leader", s.conn.RemoteAddr().String(), "waited", streamPatience)
	}
	canceled := !stop()
	if err != nil || canceled {
		_ = s.conn.Close()
		k.hasStream.Store(false)
		return false
	}
	k.idleStream.Store(s)
	return true
}

// openStream dials in the background, so that no read waits for a handshake.
func (n *Network) openStream(k *kept, address string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed || k.hasStream.Swap(true) {
		return
	}
	n.running.Go(func() {
		c, err := n.dial(n.ctx, address, n.reads)
		if err == nil {
			k.idleStream.Store(newReadStream(c))
			return
		}
		select {
		case <-time.After(redialStreamAfter):
		case <-n.ctx.Done():
		}
		k.hasStream.Store(false)
	})
}

// acceptStreams serves streams until the network is closed.
func (n *Network) acceptStreams(service peerv1.PeerServiceServer) {
	for {
		c, err := n.reads.Accept()
		if err != nil {
			return
		}
		n.running.Go(func() {
			s := newReadStream(c)
			for n.serveCall(s, service) == nil {
			}
			_ = c.Close() // the caller repeats its call over gRPC, which reports any error
		})
	}
}

func (n *Network) serveCall(s *readStream, service peerv1.PeerServiceServer) error {
	var request peerv1.ReadIndexRequest
	if err := s.receive(&request, n.config.times.idle); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(n.ctx, n.config.times.silence) // no caller of any release waits longer
	defer cancel()
	response, err := service.ReadIndex(ctx, &request)
	if err != nil {
		return err
	}
	return s.send(response)
}

package replica

import (
	"bytes"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// streamed is a network whose log uses raft's real transport, over pipes. Unlike the transport of
// ether, that waits for slow responses, and handles heartbeats beside raft's main loop.
type streamed struct {
	*memory
	log *raft.NetworkTransport
}

func (s streamed) Transport() raft.Transport { return s.log }

func (s streamed) Close() error { return errors.Join(s.log.Close(), s.memory.Close()) }

// pipes connects the streamed networks of a group.
type pipes struct {
	listeners sync.Map
	latency   time.Duration // in each direction
	sent      atomic.Int64  // bytes; counted only with a latency
}

// connect returns the two ends of a new connection.
func (p *pipes) connect() (net.Conn, net.Conn) {
	ours, near := net.Pipe()
	if p.latency == 0 {
		return ours, near
	}
	far, theirs := net.Pipe()
	go p.relay(near, far)
	go p.relay(far, near)
	return ours, theirs
}

// relay delays one direction of a connection, without limiting its bandwidth.
func (p *pipes) relay(from, to net.Conn) {
	type packet struct {
		data []byte
		due  time.Time
	}
	packets := make(chan packet, 1024)
	defer close(packets)
	go func() {
		for next := range packets {
			time.Sleep(time.Until(next.due))
			_, _ = to.Write(next.data) // the opposite relay notices a closed connection
		}
		_ = to.Close() // closing a pipe never fails
	}()
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		p.sent.Add(int64(n))
		packets <- packet{bytes.Clone(buffer[:n]), time.Now().Add(p.latency)}
	}
}

func (p *pipes) wrap(m *memory) streamed {
	l := &pipeListener{all: p, address: m.address, accepted: make(chan net.Conn), closed: make(chan struct{})}
	p.listeners.Store(m.address, l)
	return streamed{m, raft.NewNetworkTransport(l, 3, 10*time.Second, io.Discard)}
}

// pipeListener is a raft.StreamLayer. Closing it closes its connections, as the end of a process does.
type pipeListener struct {
	all      *pipes
	address  string
	accepted chan net.Conn
	closed   chan struct{}
	closing  sync.Once
}

func (l *pipeListener) Network() string { return "pipe" }
func (l *pipeListener) String() string  { return l.address }
func (l *pipeListener) Addr() net.Addr  { return l }

func (l *pipeListener) Close() error {
	l.closing.Do(func() { close(l.closed) })
	return nil
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.accepted:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Dial(address raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	found, ok := l.all.listeners.Load(string(address))
	if !ok {
		return nil, net.ErrClosed
	}
	other := found.(*pipeListener)
	ours, theirs := l.all.connect()
	go func() {
		select {
		case <-l.closed:
		case <-other.closed:
		}
		_ = errors.Join(ours.Close(), theirs.Close()) // closing a pipe never fails
	}()
	select {
	case other.accepted <- theirs:
		return ours, nil
	case <-other.closed:
		return nil, net.ErrClosed
	}
}

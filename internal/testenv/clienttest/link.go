package clienttest

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"
)

// Link is a TCP proxy that can make a member hang, whatever its protocol.
type Link struct {
	Address  string
	Paused   atomic.Bool  // connections are accepted, but nothing is forwarded
	Received atomic.Int64 // bytes from the member
}

// NewLink starts a Link on the loopback interface, which lasts as long as the test.
func NewLink(t *testing.T, dial func(context.Context) (net.Conn, error)) *Link {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	l := &Link{Address: listener.Addr().String()}
	ctx := t.Context()
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := dial(ctx)
			if err != nil {
				_ = near.Close()
				continue
			}
			go l.forward(ctx, near, far, &l.Received)
			go l.forward(ctx, far, near, new(atomic.Int64))
		}
	}()
	return l
}

func (l *Link) forward(ctx context.Context, to, from net.Conn, count *atomic.Int64) {
	defer func() { _ = to.Close() }()
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		for l.Paused.Load() && ctx.Err() == nil {
			time.Sleep(10 * time.Millisecond)
		}
		count.Add(int64(n))
		if _, err := to.Write(buffer[:n]); err != nil {
			return
		}
	}
}

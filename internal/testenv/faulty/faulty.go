// Package faulty is a TCP proxy that disturbs connections as networks do. It is for
// tests only.
//
// A proxy is in front of one target. Its Rules may differ by the source address of
// a connection, and may change while connections are open. It does not interpret
// what is sent.
//
// faulty.go has the proxy and its rules, link.go one connection, flow.go one
// direction of it.
package faulty

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"time"
)

// Rules are what a proxy does to connections. The zero value forwards everything at
// once.
type Rules struct {
	// Cut resets open connections, and new ones right after they are accepted.
	Cut bool

	To, From Way // the directions to and from the target
}

// Way is what happens to the bytes in one direction.
type Way struct {
	// Hole drops all bytes silently, like a network that loses packets. A new
	// connection then never reaches the target, and nothing is sent on it.
	// Afterwards, connections that lost bytes are reset, because their data would
	// make no sense.
	Hole bool

	// MTU holds back a piece of more bytes, and all that follows it, like a network that
	// loses large packets. 0 means no limit.
	MTU int

	Delay  time.Duration // for every byte
	Jitter time.Duration // at most this much more, chosen for each piece; the order stays the same
	Loss   float64       // fraction of pieces that arrive 200 ms later, like a lost packet that is sent again
	Rate   int           // bytes per second; 0 for no limit
}

// hole reports whether a new connection would reach nobody.
func (r Rules) hole() bool { return r.To.Hole || r.From.Hole }

// Proxy is a proxy for one target. It is safe for concurrent use.
type Proxy struct {
	listener net.Listener
	running  sync.WaitGroup

	mu      sync.Mutex
	target  string
	rules   Rules
	sources map[string]Rules // by source address; take precedence over rules
	links   map[*link]bool
	closed  bool
}

// Listen starts a proxy on a free port of 127.0.0.1. The target, host:port, need
// not exist yet: until it does, connections are reset.
func Listen(target string) (*Proxy, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("starting a proxy for %s: %w", target, err)
	}
	p := &Proxy{target: target, listener: listener, sources: map[string]Rules{}, links: map[*link]bool{}}
	p.running.Go(p.accept)
	return p, nil
}

// Addr returns the address of the proxy, host:port.
func (p *Proxy) Addr() string { return p.listener.Addr().String() }

// SetTarget changes the target of new connections. This lets a target that must
// know its proxy's address choose its own port.
func (p *Proxy) SetTarget(target string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.target = target
}

// Set changes the rules for all connections, including open ones. It replaces all
// rules of Set and SetFrom.
func (p *Proxy) Set(r Rules) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rules = r
	clear(p.sources)
	p.change()
}

// SetFrom is Set for connections from one IP address. On Linux, each process of a
// test can have its own in 127.0.0.0/8.
func (p *Proxy) SetFrom(host string, r Rules) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sources[host] = r
	p.change()
}

// change applies the current rules to all links. The caller holds mu.
func (p *Proxy) change() {
	for l := range p.links {
		l.set(p.rulesOf(l.source))
	}
}

// rulesOf returns the rules for connections from a host. The caller holds mu.
func (p *Proxy) rulesOf(host string) Rules {
	if r, ok := p.sources[host]; ok {
		return r
	}
	return p.rules
}

// Reset resets all open connections.
func (p *Proxy) Reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for l := range p.links {
		l.reset()
	}
}

// Open returns the number of open connections.
func (p *Proxy) Open() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.links)
}

// Close resets all connections and stops listening. It waits until all goroutines
// of the proxy have ended.
func (p *Proxy) Close() error {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return nil
	}
	p.closed = true
	err := p.listener.Close()
	for l := range p.links {
		l.reset()
	}
	p.mu.Unlock()
	p.running.Wait()
	return err
}

func (p *Proxy) accept() {
	for {
		conn, err := p.listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			continue // the connection was gone before it was accepted
		}
		l := p.begin(conn.(*net.TCPConn))
		if l == nil {
			continue
		}
		p.running.Go(func() {
			l.run()
			p.mu.Lock()
			defer p.mu.Unlock()
			delete(p.links, l)
		})
	}
}

// begin makes a link from a new connection; nil if the link has already ended.
func (p *Proxy) begin(conn *net.TCPConn) *link {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := newLink(conn, p.target)
	r := p.rulesOf(l.source)
	if p.closed || r.Cut {
		l.reset()
		return nil
	}
	l.set(r)
	p.links[l] = true
	return l
}

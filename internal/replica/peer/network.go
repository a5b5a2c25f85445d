package peer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/lib/netaddr"
)

// Config is the configuration of a Network.
type Config struct {
	// Listen is the host:port to listen on; port 0 means a free port.
	Listen string
	// Advertise is the host:port by which other members reach this one; "" means
	// that of Listen, which must then name a host. Port 0 means the port that it
	// listens on.
	Advertise string

	// Cert, Key and CA are PEM files: the certificate of this member with its
	// chain, its private key, and the authorities that sign for members. Set all of
	// them or none. They are read again when they change. A connection is closed when
	// the certificate of its other end expires or loses its authority.
	Cert, Key, CA string
	// Insecure allows Listen to be reachable from other machines without
	// certificates. Anyone who reaches the port then controls the cluster.
	Insecure bool
	// DialOnly opens no port until OpenPort is called. Listen must then have a port other than 0.
	DialOnly bool

	Logger *slog.Logger     // nil means slog.Default()
	Now    func() time.Time // nil means time.Now; for checking whether the files have changed

	times    times
	resolver *net.Resolver // nil means the system's
}

// times are the time limits of connections. Both ends should have about the same
// ping and silence.
type times struct {
	hello   time.Duration // from accepting a connection to the end of the greeting
	dial    time.Duration // from dialing to the end of the greeting
	stall   time.Duration // in which a started request must make progress, when reading or writing
	ping    time.Duration // between two pings of a server, 1 s or more
	silence time.Duration // after which the other end of a call is considered dead
	idle    time.Duration // after which an unused connection is closed
}

func defaultTimes() times {
	return times{
		hello: 5 * time.Second, dial: 5 * time.Second, stall: 10 * time.Second,
		ping: 2 * time.Second, silence: 6 * time.Second, idle: time.Minute,
	}
}

// withDefaults returns all faults of the configuration, and sets the defaults.
func (c Config) withDefaults() (Config, error) {
	var errs []error
	host, _, err := net.SplitHostPort(c.Listen)
	if err != nil {
		errs = append(errs, fmt.Errorf("the listen address %q is not host:port: %w", c.Listen, err))
	}
	advertised, port, err := net.SplitHostPort(c.Advertise)
	switch {
	case c.Advertise == "":
		if netaddr.Unspecified(host) && len(errs) == 0 {
			errs = append(errs, fmt.Errorf("%q listens on all addresses: specify the address to advertise to other members", c.Listen))
		}
	case err != nil:
		errs = append(errs, fmt.Errorf("the advertised address %q is not host:port: %w", c.Advertise, err))
	case netaddr.Unspecified(advertised) || port == "":
		errs = append(errs, fmt.Errorf("the advertised address %q must name one host and a port", c.Advertise))
	}
	files := 0
	for _, name := range []string{c.Cert, c.Key, c.CA} {
		if name != "" {
			files++
		}
	}
	switch {
	case files > 0 && files < 3:
		errs = append(errs, errors.New("peer TLS requires a certificate, its private key and a CA certificate"))
	case files == 0 && !c.Insecure && host != "" && !netaddr.Loopback(host):
		errs = append(errs, fmt.Errorf("%s is reachable from other machines, and anyone who connects controls the cluster: configure peer certificates, or explicitly allow insecure connections", c.Listen))
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.times == (times{}) {
		c.times = defaultTimes()
	}
	return c, errors.Join(errs...)
}

// Network connects this member with the others. It is safe for concurrent use.
type Network struct {
	config   Config
	trust    *trust       // nil without TLS
	listener net.Listener // nil until the port is open
	address  address
	from     *net.TCPAddr // source address for dialing loopback addresses; nil for any

	ctx     context.Context // ends with Close
	end     context.CancelFunc
	running sync.WaitGroup
	greeted chan struct{} // a semaphore for connections in the greeting

	log, calls, reads *listener
	transport         *raft.NetworkTransport
	server            *grpc.Server
	failures          failures
	lastKnown         lastKnown

	mu     sync.Mutex
	closed bool
	conns  map[*conn]bool
	kept   map[string]*kept // by address

	backoffs map[string]*linkBackoff // by address
}

// Listen starts listening. Messages for raft are accepted at once, calls after
// Serve.
//
// The error names all faults of the configuration, or is one of the files or the
// network.
func Listen(ctx context.Context, c Config) (*Network, error) {
	if err := ctx.Err(); err != nil { // package net notices this only if resolving the host takes long enough
		return nil, err
	}
	n, err := listen(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("listening for peer connections: %w", err)
	}
	return n, nil
}

func listen(ctx context.Context, c Config) (*Network, error) {
	c, err := c.withDefaults()
	if err != nil {
		return nil, err
	}
	n := &Network{config: c, greeted: make(chan struct{}, maxGreeted), conns: map[*conn]bool{}, kept: map[string]*kept{}, backoffs: map[string]*linkBackoff{}}
	if c.Cert != "" {
		if n.trust, err = newTrust(&c); err != nil {
			return nil, err
		}
	}
	n.address = address(cmp.Or(c.Advertise, c.Listen))
	if !c.DialOnly {
		if err := n.bind(ctx); err != nil {
			return nil, err
		}
		heard := n.listener.Addr().(*net.TCPAddr)
		if n.address, err = advertise(&c, heard); err != nil {
			return nil, errors.Join(err, n.listener.Close())
		}
		if heard.IP.IsLoopback() {
			n.from = &net.TCPAddr{IP: heard.IP}
		}
	}
	n.ctx, n.end = context.WithCancel(context.Background())
	n.log = newListener(n, helloLog)
	n.calls = newListener(n, helloCalls)
	n.reads = newListener(n, helloReads)
	n.transport = newTransport(n)
	n.server = newServer(&c.times)
	if !c.DialOnly {
		n.running.Go(n.accept)
	}
	return n, nil
}

func (n *Network) bind(ctx context.Context) (err error) {
	n.listener, err = (&net.ListenConfig{KeepAliveConfig: keepAlive()}).Listen(ctx, "tcp", n.config.Listen)
	return err
}

// OpenPort makes a network with Config.DialOnly listen. Call it at most once, and not during or
// after Close.
func (n *Network) OpenPort(ctx context.Context) error {
	if err := n.bind(ctx); err != nil {
		return fmt.Errorf("listening for peer connections: %w", err)
	}
	n.running.Go(n.accept)
	return nil
}

// advertise returns the address by which other members reach this one.
func advertise(c *Config, heard *net.TCPAddr) (address, error) {
	said := c.Advertise
	if said == "" {
		said = c.Listen
	}
	host, port, err := net.SplitHostPort(said)
	if port == "0" {
		_, port, err = net.SplitHostPort(heard.String())
	}
	return address(net.JoinHostPort(host, port)), err
}

// address is the address of a member, host:port.
type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }

// Address returns the host:port by which other members reach this one.
func (n *Network) Address() string { return string(n.address) }

// Listening returns the host:port that this member listens on. It differs from
// Address if there is, for example, a proxy in between. The port must be open.
func (n *Network) Listening() string { return n.listener.Addr().String() }

// Transport returns raft's transport, which implements raft.WithClose. Closing it
// closes raft's connections at once. Do that after telling raft to shut down and
// before waiting for it, because otherwise the shutdown takes as long as the
// slowest request without an answer.
func (n *Network) Transport() raft.Transport { return n.transport }

// Close stops listening and closes all connections. Running calls fail on both
// sides. It waits until all goroutines of the network have ended, including calls
// that are being served.
func (n *Network) Close() error {
	n.mu.Lock()
	if n.closed {
		n.mu.Unlock()
		return nil
	}
	n.closed = true
	kept := n.kept
	n.kept = nil
	n.mu.Unlock()

	err := n.transport.Close()
	n.end()
	if n.listener != nil {
		err = errors.Join(err, n.listener.Close())
	}
	n.hangUp(func(*conn) bool { return true })
	_ = n.calls.Close() // never fails
	n.server.Stop()
	for _, k := range kept {
		err = errors.Join(err, k.conn.Close())
	}
	n.running.Wait()
	return err
}

// hold registers a connection, so that Close and its listener can close it; false if
// the network is already closed.
func (n *Network) hold(c *conn) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.closed {
		n.conns[c] = true
	}
	return !n.closed
}

// let removes a closed connection.
func (n *Network) let(c *conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.letLocked(c)
}

func (n *Network) letLocked(c *conn) {
	if n.conns[c] && c.listener != nil {
		c.listener.open.Add(-1)
	}
	delete(n.conns, c)
}

// hangUp closes connections without a goodbye.
func (n *Network) hangUp(which func(*conn) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		if which(c) {
			_ = c.raw.Close() // its user has ended
			n.letLocked(c)
		}
	}
}

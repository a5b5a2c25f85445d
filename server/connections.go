package server

import (
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/pemba-authz/pemba/internal/request/unread"
)

// Connections limits how many connections several listeners have together. Each
// connection needs a file descriptor, and so do the files of the database: a
// process without free descriptors can neither answer nor write.
type Connections struct {
	most int64
	log  *slog.Logger
	open atomic.Int64

	refused prometheus.Counter

	mu   sync.Mutex
	told time.Time // last log line about refused connections
}

const (
	// reservedFiles is how many descriptors are kept free for the database and for
	// connections between members; at most half of all.
	reservedFiles = 16_384

	tellEvery = time.Minute
)

// NewConnections returns the limit for a process that may open a number of files; 0
// means no limit.
func (s *Server) NewConnections(files uint64) *Connections {
	c := &Connections{log: s.backend.Log, refused: s.backend.Metrics.Refused.WithLabelValues("connections")}
	if files > 0 {
		c.most = int64(min(files-min(files/2, reservedFiles), 1<<40))
	}
	s.backend.Metrics.Registry.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "pemba_connections", Help: "Open client connections, gRPC and HTTP combined."},
			func() float64 { return float64(c.open.Load()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "pemba_connections_limit", Help: "Maximum number of client connections; 0 for no limit."},
			func() float64 { return float64(c.most) }))
	return c
}

// Listener applies the limit to l. A connection beyond it is closed at once, so
// that the client can try another node.
func (c *Connections) Listener(l net.Listener) net.Listener { return &boundedListener{l, c} }

type boundedListener struct {
	net.Listener
	of *Connections
}

func (l *boundedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if open := l.of.open.Add(1); l.of.most == 0 || open <= l.of.most {
			unread.ExposeProgress(conn)
			return &countedConn{Conn: conn, of: l.of}, nil
		}
		l.of.open.Add(-1)
		l.of.refuse(conn)
	}
}

func (c *Connections) refuse(conn net.Conn) {
	c.refused.Inc()
	_ = conn.Close() // nobody needs the error
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := time.Now(); now.Sub(c.told) >= tellEvery {
		c.told = now
		c.log.Warn("connections are refused because the limit of open files is reached; raise it (ulimit -n, LimitNOFILE), or have clients share connections",
			"connections", c.most, "peer", conn.RemoteAddr().String())
	}
}

// countedConn counts as open until it is closed.
type countedConn struct {
	net.Conn
	of   *Connections
	once sync.Once
}

func (c *countedConn) Close() error {
	c.once.Do(func() { c.of.open.Add(-1) })
	return c.Conn.Close()
}

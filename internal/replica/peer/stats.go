package peer

import (
	"errors"
	"io"
	"log/slog"
	"sync"
	"time"
)

// cause is why a connection failed.
type cause string

const (
	acceptError   cause = "accept_error"   // the system returned an error
	acceptTLS     cause = "accept_tls"     // the handshake failed
	acceptSilent  cause = "accept_silent"  // no greeting
	acceptGarbage cause = "accept_garbage" // another protocol
	dialConnect   cause = "dial_connect"   // nobody listens there
	dialTLS       cause = "dial_tls"       // the handshake failed, or the certificate was refused
	dialSilent    cause = "dial_silent"    // there was no answer
	dialGarbage   cause = "dial_garbage"   // another protocol answered
)

// Events that are logged like failures, but not counted.
const (
	dnsDown      cause = "dns_down"
	streamSilent cause = "stream_silent"
)

// allCauses returns all causes.
func allCauses() []cause {
	return []cause{acceptError, acceptTLS, acceptSilent, acceptGarbage, dialConnect, dialTLS, dialSilent, dialGarbage}
}

// Stats counts events since Listen.
type Stats struct {
	Log, Calls Traffic // raft's messages; the calls of PeerService

	// Failures counts failed connections by cause: accept_error, accept_tls,
	// accept_silent, accept_garbage, dial_connect, dial_tls, dial_silent and
	// dial_garbage. All of them are always present.
	Failures map[string]uint64

	CertificateExpires time.Time // of this member; zero without TLS
	AuthorityExpires   time.Time // of the authority that issued it
	FilesInvalid       bool      // the TLS files have a fault, so an earlier certificate or CA may be in use
}

// Traffic counts the connections of one kind and their bytes.
type Traffic struct {
	Accepted, Dialed uint64 // connections
	Open             int64  // number of open connections
	Read, Written    uint64 // bytes, without what TLS adds
}

// Stats returns the current counts.
func (n *Network) Stats() Stats {
	s := Stats{Log: traffic(n.log), Calls: traffic(n.calls, n.reads), Failures: map[string]uint64{}}
	if n.trust != nil {
		loaded := n.trust.current.Get()
		s.CertificateExpires = loaded.expires
		s.AuthorityExpires = loaded.authorityExpires
		s.FilesInvalid = !n.trust.current.Valid()
	}
	n.failures.mu.Lock()
	defer n.failures.mu.Unlock()
	for _, c := range allCauses() {
		s.Failures[string(c)] = n.failures.counts[c]
	}
	return s
}

func traffic(listeners ...*listener) Traffic {
	var sum Traffic
	for _, d := range listeners {
		sum.Accepted += d.accepted.Load()
		sum.Dialed += d.dialed.Load()
		sum.Open += d.open.Load()
		sum.Read += d.read.Load()
		sum.Written += d.written.Load()
	}
	return sum
}

// tellEvery is how often failures with the same cause are logged.
const tellEvery = 10 * time.Second

// failures counts failed connections.
type failures struct {
	mu     sync.Mutex
	counts map[cause]uint64
	told   map[cause]time.Time
}

// count counts a failure that is returned to the caller.
func (n *Network) count(c cause) {
	n.failures.mu.Lock()
	defer n.failures.mu.Unlock()
	if n.failures.counts == nil {
		n.failures.counts = map[cause]uint64{}
	}
	n.failures.counts[c]++
}

// failed counts and logs a failure that has no caller.
func (n *Network) failed(c cause, remote string, err error) {
	n.count(c)
	level := slog.LevelWarn
	if errors.Is(err, io.EOF) { // the port was only probed
		level = slog.LevelDebug
	}
	if level > slog.LevelDebug && !n.failures.tell(c, time.Now()) {
		return
	}
	n.config.Logger.Log(n.ctx, level, "a connection to the peer port failed", "cause", string(c), "from", remote, "error", err)
}

// tell reports whether a failure with this cause should be logged again.
func (f *failures) tell(c cause, now time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if last, ok := f.told[c]; ok && now.Sub(last) < tellEvery {
		return false
	}
	if f.told == nil {
		f.told = map[cause]time.Time{}
	}
	f.told[c] = now
	return true
}

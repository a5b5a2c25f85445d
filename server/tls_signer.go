package server

import (
	"crypto"
	"io"
	"runtime"

	"github.com/pemba-authz/pemba/internal/lib/cpushare"
)

// queuedSigner limits the concurrent signatures of TLS handshakes, which are most of their cost. When
// a node fails, all its clients reconnect at once. Thousands of runnable handshakes would delay
// raft's heartbeats and all requests until they are done, whereas waiting ones delay nothing.
type queuedSigner struct {
	crypto.Signer
	slots chan struct{}
}

func newQueuedSigner(key crypto.Signer) queuedSigner {
	return queuedSigner{Signer: key, slots: make(chan struct{}, cpushare.Cores())}
}

// Sign implements crypto.Signer.
func (s queuedSigner) Sign(random io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	s.slots <- struct{}{}
	defer func() { <-s.slots }()
	runtime.Gosched() // the next handshake must not inherit the time slice of the one that woke it
	return s.Signer.Sign(random, digest, opts)
}

package peer

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

const (
	raftTimeout = 10 * time.Second // for a small request; conn_raft.go extends it. For a snapshot, for each 256 KiB
	raftPool    = 3                // connections to each member that are kept open

	// Requests without a response on a pipeline: the news of a commit, the first write after it, and
	// the round that follows. With raft's default of 2, that round would wait for a distant member.
	// Package raftfix lets only two of them have entries.
	raftInFlight = 3
)

// newTransport returns raft's transport.
func newTransport(n *Network) *raft.NetworkTransport {
	logger := hclog.New(&hclog.LoggerOptions{Name: "raft-net", Output: &logWriter{log: n.config.Logger, closing: n.ctx}})
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: streams{n.log}, MaxPool: raftPool, MaxRPCsInFlight: raftInFlight, Timeout: raftTimeout, Logger: logger,
	})
}

// streams are raft's connections.
type streams struct{ *listener }

// Dial implements raft.StreamLayer.
func (s streams) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	return s.network.dial(ctx, string(address), s.listener)
}

// logWriter turns the log lines of raft's transport, such as "2026-11-22T02:00:00Z
// [ERROR] raft-net: what happened", into log records. A broken connection is not an
// error of this member, so errors become warnings.
type logWriter struct {
	log     *slog.Logger
	closing context.Context
}

func (w *logWriter) Write(line []byte) (int, error) {
	_, text, _ := strings.Cut(strings.TrimSpace(string(line)), "[")
	mark, text, _ := strings.Cut(text, "]")
	level := slog.LevelDebug
	if (mark == "ERROR" || mark == "WARN") && w.closing.Err() == nil {
		level = slog.LevelWarn
	}
	w.log.Log(context.Background(), level, strings.TrimSpace(text), "part", "peer")
	return len(line), nil
}

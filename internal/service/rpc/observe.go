package rpc

import (
	"context"
	"errors"
	"log/slog"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/metrics"
)

func (s *Server) observeUnary(ctx context.Context, req any, info *grpc.UnaryServerInfo, next unaryChain) (any, error) {
	m := s.backend.Metrics.Method(info.FullMethod, "unary")
	m.Started.Inc()
	resp, err := next.run(ctx, req)
	s.observe(ctx, m, true, resp, err)
	return resp, err
}

func (s *Server) observeStream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	kind := "server_stream"
	switch {
	case info.IsClientStream && info.IsServerStream:
		kind = "bidi_stream"
	case info.IsClientStream:
		kind = "client_stream"
	}
	m := s.backend.Metrics.Method(info.FullMethod, kind)
	m.Started.Inc()
	err := next(srv, ss)
	s.observe(ss.Context(), m, false, nil, err)
	return err
}

// observe records a finished call in the metrics and the log. Of the streams, only
// lookups can count as slow: the others last as long as there is something to send.
func (s *Server) observe(ctx context.Context, m *metrics.Method, unary bool, resp any, err error) {
	c := backend.CallOf(ctx)
	took := time.Since(c.Start)
	code := status.Code(err)
	m.Ended(code, took)
	s.backend.LogLookup(c, err)
	s.backend.Series.Call(m, code, took)
	slow := (unary && took >= s.backend.Limits.Slow) || c.Lookup.Load() != nil
	level := callLevel(c.Method, code, slow)
	switch {
	case errors.Is(err, ErrDraining): // expected during a shutdown
		level = slog.LevelInfo
	case s.callers.Throttled(err): // an attacker must not be able to fill the log
		level = slog.LevelDebug
	}
	deletions := c.Deletions.Load()
	if deletions != nil { // also if the client left halfway
		level = max(level, slog.LevelInfo)
	}
	if !s.backend.Log.Enabled(ctx, level) {
		return
	}
	attrs := make([]slog.Attr, 0, 10)
	attrs = append(attrs, slog.String("method", c.Method), slog.String("code", code.String()),
		slog.Float64("ms", float64(took.Microseconds())/1000), slog.String("request_id", c.ID), slog.String("peer", s.backend.From(ctx).String()))
	if c.Caller != "" {
		attrs = append(attrs, slog.String("caller", c.Caller))
	}
	if Role(c.Role) != RoleNone {
		attrs = append(attrs, slog.String("role", Role(c.Role).String()))
	}
	if err != nil {
		attrs = append(attrs, slog.String("error", status.Convert(err).Message()))
	}
	if deletions != nil {
		attrs = append(attrs, deletions.Attrs()...)
	} else if written, ok := resp.(interface{ GetWrittenAt() *v1.ZedToken }); ok && err == nil {
		if rev, err := s.backend.Replica.ParseToken(written.GetWrittenAt().GetToken()); err == nil {
			attrs = append(attrs, slog.Uint64("revision", uint64(rev)))
		}
	}
	if slow {
		attrs = append(attrs, slog.Bool("slow", true))
	}
	if l := c.Lookup.Load(); l != nil {
		attrs = append(attrs, *l)
	}
	if c.Trace != "" {
		attrs = append(attrs, slog.String("trace", c.Trace))
	}
	// The logger would also look up the place in the source, which no line shows.
	line := slog.NewRecord(time.Now(), level, "call", 0)
	line.AddAttrs(attrs...)
	_ = s.backend.Log.Handler().Handle(ctx, line) // a logger ignores this error too
}

// callLevel returns the log level for a finished call.
func callLevel(method string, code codes.Code, slow bool) slog.Level {
	switch code {
	case codes.Internal, codes.Unknown, codes.DataLoss:
		return slog.LevelError
	case codes.Unavailable, codes.DeadlineExceeded, codes.ResourceExhausted:
		return slog.LevelWarn
	}
	switch {
	case slow:
		return slog.LevelWarn
	case code == codes.Canceled: // the client went away
		return slog.LevelDebug
	case code == codes.OK && IsPortal(method) && !PolicyOf(method).Has(Writes|Strict):
		return slog.LevelDebug
	case code != codes.OK, needs(method) >= RoleWrite:
		return slog.LevelInfo
	}
	return slog.LevelDebug
}

package server

import (
	"context"
	"fmt"
	"net/http"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/throttle"
	"github.com/pemba-authz/pemba/internal/lib/netaddr"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
)

// A loopback address alone does not keep others out. A proxy can publish it, and a web page can
// reach it under a name of its own (DNS rebinding). Both show in a request's headers.

// proxyHeaders are the headers that proxies add, as HTTP and gRPC spell them.
var proxyHeaders = []struct{ http, grpc string }{
	{"X-Forwarded-For", headers.ForwardedFor},
	{"X-Forwarded-Host", "x-forwarded-host"},
	{"X-Forwarded-Proto", "x-forwarded-proto"},
	{"X-Real-Ip", "x-real-ip"},
	{"Forwarded", "forwarded"},
	{"Via", "via"},
}

const whyNotLocal = "not_local"

// foreignRequest returns the sign that a request did not begin on this machine, or "".
func foreignRequest(r *http.Request) string {
	for _, name := range proxyHeaders {
		if len(r.Header[name.http]) > 0 {
			return forwardedSign(name.http)
		}
	}
	return foreignHost(r.Host)
}

// foreignCall is foreignRequest for a gRPC call.
func foreignCall(ctx context.Context) string {
	if p, ok := peer.FromContext(ctx); ok && throttle.InProcess(p) { // localOnly has seen its request
		return ""
	}
	for _, name := range proxyHeaders {
		if len(headers.Values(ctx, name.grpc)) > 0 {
			return forwardedSign(name.http)
		}
	}
	return foreignHost(apiconv.Header(ctx, ":authority"))
}

func forwardedSign(header string) string { return "was forwarded (it has the header " + header + ")" }

func foreignHost(authority string) string {
	if netaddr.LocalAuthority(authority) || netaddr.ContainerHost(authority) {
		return ""
	}
	return fmt.Sprintf("is addressed to %.100q", authority)
}

// refuseForeign counts a request that Config.LocalOnly excludes, and returns its error.
func (s *Server) refuseForeign(sign string) error {
	s.backend.Metrics.Denials.WithLabelValues(whyNotLocal).Inc()
	return &apiconv.Denial{Code: codes.PermissionDenied, Why: whyNotLocal,
		Msg: "a server without keys answers only direct requests to localhost, but this one " + sign +
			": start the server with --key-file, or with --allow-unauthenticated to give every caller full access"}
}

// localOnly applies Config.LocalOnly to HTTP. Health checks are exempt, as they are from keys.
func (s *Server) localOnly(next http.Handler) http.Handler {
	if !s.config.LocalOnly {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if sign := foreignRequest(r); sign != "" && !isHealthCheck(r) {
			forbid(s.refuseForeign(sign).Error()).ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}

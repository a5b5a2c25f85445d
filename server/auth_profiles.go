package server

import (
	"net/http"
	"time"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/backend"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// GuardProfiles lets a request reach profiles if it comes directly from this machine, or if its
// caller could also take a profile through the API.
func (s *Server) GuardProfiles(profiles http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := s.admitToProfiles(r)
		if err == nil {
			profiles.ServeHTTP(w, r)
			return
		}
		refusal := status.Convert(err)
		code := runtime.HTTPStatusFromCode(refusal.Code())
		if code == http.StatusUnauthorized {
			w.Header().Set("WWW-Authenticate", "Bearer")
		}
		http.Error(w, "beyond loopback, profiles need an admin key, or use `pemba debug bundle`: "+refusal.Message(), code)
	})
}

func (s *Server) admitToProfiles(r *http.Request) error {
	const method = consolev1.NodeService_Profile_FullMethodName
	from := s.fromHTTP(r)
	if from.IsLoopback() && foreignRequest(r) == "" {
		return nil
	}
	if s.config.LocalOnly {
		return s.refuseForeign("came by way of the network")
	}
	ctx := metadata.NewIncomingContext(r.Context(), metadata.Pairs("authorization", r.Header.Get("Authorization")))
	ctx = &backend.CallContext{Context: ctx, Call: backend.Call{Method: method, From: from, Start: time.Now()}}
	_, err := s.authenticate(ctx, method)
	return s.backend.Status(ctx, method, err)
}

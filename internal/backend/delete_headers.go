package backend

import (
	"context"
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
)

// AllowsGain reports whether the caller lets a delete give access.
func AllowsGain(ctx context.Context) bool { return apiconv.Header(ctx, headers.AllowGain) == "true" }

// AllowsRemaining reports whether the caller accepts a removal or an export that is incomplete.
func AllowsRemaining(ctx context.Context) bool {
	return apiconv.Header(ctx, headers.AllowRemaining) == "true"
}

// ReportKept counts the kept matches of a delete in a header, for a response that has no field for them.
func ReportKept(ctx context.Context, kept []engine.Relationship) {
	if len(kept) > 0 {
		_ = grpc.SetHeader(ctx, metadata.Pairs(headers.KeptBans, strconv.Itoa(len(kept)))) // it only fails when the caller has left
	}
}

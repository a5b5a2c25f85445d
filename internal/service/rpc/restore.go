package rpc

import (
	"context"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// needsWholeData reports whether a request must fail during a restore, because its caller would
// take the partial data for all of it. The restore itself reads that data, to verify it.
func needsWholeData(ctx context.Context, p Policy, req any) bool {
	if !p.Has(ReadsData) {
		return p.Has(Decides | ServesSets)
	}
	// The restore of 0.11.0 learns the revision to verify in this way, without the header.
	if r, ok := req.(*pembav1.ListDocumentsRequest); ok && r.OptionalLimit == 1 && r.Prefix == "" && r.OptionalCursor == nil {
		return false
	}
	return apiconv.Header(ctx, headers.Backup) == ""
}

package backend

import (
	"context"
	"maps"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/attribution"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
)

// withAttribution returns the metadata of a transaction with the person and the reason of its call.
// They have their own limits, so that they cannot push the caller's metadata over its limit.
func withAttribution(ctx context.Context, metadata map[string]any) (map[string]any, error) {
	claim, err := attribution.FromHeaders(func(header string) []string { return headers.Values(ctx, header) })
	if err != nil {
		return nil, apiconv.Invalid("%v", err)
	}
	if claim.IsEmpty() {
		return metadata, nil
	}
	all := make(map[string]any, len(metadata)+2) // the parts of a large change may share the original
	maps.Copy(all, metadata)
	for _, field := range []struct{ key, text string }{{headers.OnBehalfOf, claim.OnBehalfOf}, {headers.Reason, claim.Reason}} {
		if field.text == "" {
			continue
		}
		own, exists := all[field.key]
		if exists && own != field.text {
			return nil, apiconv.Invalid("%s has different values in the header and in optional_transaction_metadata; specify one of them", field.key)
		}
		all[field.key] = field.text
	}
	return all, nil
}

// SchemaClaim returns the person and the reason of a schema write. A reason from the request's own
// field takes precedence.
func SchemaClaim(metadata map[string]any) attribution.Claim {
	claim := attribution.FromMetadata(metadata)
	if own, ok := metadata[ReasonKey].(string); ok {
		claim.Reason = own
	}
	return claim
}

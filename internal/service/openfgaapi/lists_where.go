package openfgaapi

import (
	"context"
	"net/url"
	"strings"
	"unicode/utf8"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
)

// whereOf returns the filter of a list of objects with the names of the shared model, or nil. It confirms
// the header, so a stream must call it before the first response.
func whereOf(ctx context.Context, v *openfga.View, objectType string) (*engine.ResourceFilter, error) {
	values := headers.Values(ctx, headers.Where)
	if len(values) > 1 {
		return nil, openfga.Invalid("the header Pemba-Where has %d values; send one", len(values))
	}
	if len(values) == 0 || values[0] == "" {
		return nil, nil
	}
	relation, user, ok := splitWhere(values[0])
	if !ok {
		return nil, openfga.Invalid("the header Pemba-Where is %.300q; write RELATION@USER, such as parent@folder:plans. "+
			"Unless that is ASCII, percent-encode all of it as UTF-8, including the @", values[0])
	}
	filter, err := v.ResourceFilter(objectType, relation, user)
	if err != nil {
		return nil, openfga.Invalid("the header Pemba-Where: %v", err)
	}
	_ = grpc.SetHeader(ctx, metadata.Pairs(headers.Where, values[0])) // it fails only if the caller has left
	return filter, nil
}

// splitWhere decodes only a text without a literal @, because an id may itself contain %2F.
func splitWhere(text string) (relation, user string, ok bool) {
	if !strings.Contains(text, "@") {
		decoded, err := url.PathUnescape(text)
		if err != nil {
			return "", "", false
		}
		text = decoded
	}
	relation, user, ok = strings.Cut(text, "@")
	return relation, user, ok && relation != "" && utf8.ValidString(text)
}

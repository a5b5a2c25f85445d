package headers

import (
	"context"
	"strings"

	"google.golang.org/grpc/metadata"
)

const prefix = "pemba-"

// IsUnknown reports whether a name, in lower case, looks like one of Pemba's headers but is none.
// Those of responses are known, because some clients copy them into their next request.
func IsUnknown(name string) bool {
	if !strings.HasPrefix(name, prefix) {
		return false
	}
	switch name {
	case AtLeast, At, ZedToken, Staleness, Retention, Backup, ImportVerify,
		Store, Where, IDPrefix, EncodedIDs, Limit, Next, pageSize,
		OnBehalfOf, Reason, IfVersion, Suspend, Unordered, AllowGain, AllowRemaining, KeptBans, RemainingStores, ChangeID, ChangePart, CountDeleted,
		Heartbeats, Passive, SessionCookie, GatewayResponse:
		return false
	}
	return true
}

// IsUnknownInHTTP is IsUnknown for a name in canonical form.
func IsUnknownInHTTP(key string) bool {
	return strings.HasPrefix(key, "Pemba-") && IsUnknown(strings.ToLower(key))
}

// Unknown returns a header of a call for which IsUnknown holds, or "".
func Unknown(ctx context.Context) string {
	md, ok := ctx.Value(metadataKey).(metadata.MD)
	if !ok {
		md, _ = metadata.FromIncomingContext(ctx)
	}
	for name := range md {
		if IsUnknown(name) {
			return name
		}
	}
	return ""
}

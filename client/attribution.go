package client

import (
	"context"

	"github.com/pemba-authz/pemba/internal/protocol/attribution"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
)

// OnBehalfOf returns a client on the same connections whose writes name a person, such as "user:ana",
// and a reason. The history shows them beside the key. Either may be empty, and in any language.
// They can have 512 and 1,000 bytes.
func (c *Client) OnBehalfOf(person, reason string) *Client {
	derived := c.derive()
	derived.claim = attribution.Claim{OnBehalfOf: person, Reason: reason}
	return derived
}

func (c *Client) withAttribution(ctx context.Context) context.Context {
	if c.claim.OnBehalfOf != "" {
		ctx = withHeader(ctx, headers.OnBehalfOf, attribution.Encode(c.claim.OnBehalfOf))
	}
	if c.claim.Reason != "" {
		ctx = withHeader(ctx, headers.Reason, attribution.Encode(c.claim.Reason))
	}
	return ctx
}

// Package attribution has what a caller says about a write: for whom it is made, and why. It travels
// in two headers, and is kept under their names in the metadata of the transaction.
package attribution

import (
	"fmt"
	"net/url"
	"unicode/utf8"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
)

// The limits are in bytes of UTF-8, after decoding.
const (
	MaxOnBehalfOf = 512
	MaxReason     = 1_000
)

// ActorKey names the authenticated caller in the metadata that a watch sends with a claim, because
// its messages have no field for that.
const ActorKey = "pemba-actor"

// Claim is not verified, so it must be shown together with the caller. Its text may have control
// characters.
type Claim struct {
	OnBehalfOf string `json:"on_behalf_of,omitempty"`
	Reason     string `json:"reason,omitempty"`
}

// IsEmpty reports whether the caller has said nothing.
func (c Claim) IsEmpty() bool { return c == Claim{} }

// FromMetadata returns the claim of a transaction.
func FromMetadata(metadata map[string]any) Claim {
	person, _ := metadata[headers.OnBehalfOf].(string)
	reason, _ := metadata[headers.Reason].(string)
	return Claim{OnBehalfOf: person, Reason: reason}
}

// FromWatch returns the claim in the metadata of a watch's message, and who made it.
func FromWatch(metadata map[string]any) (actor string, c Claim) {
	c = FromMetadata(metadata)
	if !c.IsEmpty() { // otherwise the key would be the writer's own
		actor, _ = metadata[ActorKey].(string)
	}
	return actor, c
}

// FromHeaders decodes the claim of a call. values returns the values of a header.
func FromHeaders(values func(header string) []string) (Claim, error) {
	person, err := decode(headers.OnBehalfOf, values(headers.OnBehalfOf), MaxOnBehalfOf)
	if err != nil {
		return Claim{}, err
	}
	reason, err := decode(headers.Reason, values(headers.Reason), MaxReason)
	return Claim{OnBehalfOf: person, Reason: reason}, err
}

// Encode returns the value of a header for a text. gRPC and browsers allow only ASCII there.
func Encode(text string) string { return url.PathEscape(text) }

func decode(header string, values []string, limit int) (string, error) {
	if len(values) == 0 {
		return "", nil
	}
	if len(values) > 1 {
		return "", fmt.Errorf("the header %s has %d values; send it once", header, len(values))
	}
	text, err := url.PathUnescape(values[0])
	if err != nil || !utf8.ValidString(text) {
		return "", fmt.Errorf("the header %s is not percent-encoded UTF-8; write %%25 for a percent sign, and encode other text "+
			"with encodeURIComponent (JavaScript), urllib.parse.quote (Python) or url.PathEscape (Go)", header)
	}
	if len(text) > limit {
		return "", fmt.Errorf("the header %s has %d bytes of text; at most %d are allowed", header, len(text), limit)
	}
	return text, nil
}

package embedded

import "github.com/pemba-authz/pemba/internal/namecode"

// EncodeID returns the object ID for arbitrary text, in the encoding of AuthZEN, sources and
// sync. The result is never the wildcard, but it can exceed the maximum length of an ID.
func EncodeID(text string) string { return namecode.ID.Encode(text) }

// DecodeID reverses EncodeID. It returns an ID that is not encoded unchanged.
func DecodeID(id string) string { return namecode.ID.Decode(id) }

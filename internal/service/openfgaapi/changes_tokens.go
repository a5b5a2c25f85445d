package openfgaapi

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"

	"github.com/oklog/ulid/v2"
)

// sourceTokenOverlap allows for two clocks: OpenFGA dates the token, and its database the
// change. Repeating a change is safer than skipping one.
const sourceTokenOverlap = time.Second

// sourceTokenTime returns the time from which to continue after a token of ReadChanges that
// OpenFGA issued for a type. Such a token contains the ULID of the last change.
func sourceTokenTime(token, typeName string) (time.Time, bool) {
	text, err := base64.URLEncoding.DecodeString(token)
	if err != nil {
		return time.Time{}, false
	}
	var parts struct{ ULID, ObjectType string }
	if json.Unmarshal(text, &parts) != nil {
		parts.ULID, parts.ObjectType, _ = strings.Cut(string(text), "|")
	}
	id, err := ulid.ParseStrict(parts.ULID)
	return ulid.Time(id.Time()).Add(-sourceTokenOverlap), err == nil && parts.ObjectType == typeName
}

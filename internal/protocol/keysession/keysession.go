// Package keysession recognizes the documents of a sign-in to the console with an API key.
//
// They are the only sealed documents that a server without the portal writes by itself, so a
// backup must not need an encryption key for them. They hold hashes of the session's token and of
// the API key, neither of which authenticates a caller.
package keysession

import (
	"encoding/json"
	"strings"
)

// Key prefixes of a session's record, and of the time of its last use. Portal users share them.
const (
	RecordPrefix = "portal/session/"
	SeenPrefix   = "portal/session-seen/"
)

// IsDocument reports whether a sealed document is the session of an API key, or the time at which
// any session was last used. The key does not suffice: portal users' sessions and machine tokens
// have the same prefix, and applications may use it where the portal is off.
func IsDocument(key string, value []byte) bool {
	switch {
	case strings.HasPrefix(key, RecordPrefix):
		var record struct{ By, Proof, User string }
		return json.Unmarshal(value, &record) == nil && record.By == "key" && record.Proof != "" && record.User == ""
	case strings.HasPrefix(key, SeenPrefix):
		var seen map[string]string
		return json.Unmarshal(value, &seen) == nil && len(seen) == 1 && seen["at"] != ""
	}
	return false
}

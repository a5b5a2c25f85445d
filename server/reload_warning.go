package server

import "strings"

// ReloadWarning says which files of a node cannot be reloaded, or returns "". auth may be nil. It
// checks the files, so that an idle node notices a fault and its repair.
//
// The causes are only in the log: every key with the role read sees this text, and the error for a
// line of the key file can quote a secret that was put there by mistake.
func ReloadWarning(auth *Auth, c Certificates) string {
	var faults []string
	if auth != nil && auth.file != nil {
		auth.file.Get()
		if !auth.file.Valid() {
			faults = append(faults, "its key file (--key-file) has an error, so the keys of invalid lines are refused, or the previous keys stay valid if it is unreadable or incomplete")
		}
	}
	if c.API != nil {
		c.API.current.Get()
		if !c.API.current.Valid() {
			faults = append(faults, "its TLS files (--tls-cert, --tls-key, --tls-client-ca) cannot all be reloaded, so a previous certificate or CA may be in use")
		}
	}
	if c.Network != nil && c.Network.Stats().FilesInvalid {
		faults = append(faults, "its peer TLS files (--peer-cert, --peer-key, --peer-ca) cannot all be reloaded, so a previous certificate or CA may be in use")
	}
	if len(faults) == 0 {
		return ""
	}
	return strings.Join(faults, "; ") + "; correct the error that its log names"
}

package keysession

import "testing"

func TestIsDocument(t *testing.T) {
	const ofKey = `{"operator":"support","role":"read","proof":"ab","by":"key"}`
	for _, c := range []struct {
		name, prefix, value string
		want                bool
	}{
		{"a key's session", RecordPrefix, ofKey, true},
		{"the last use", SeenPrefix, `{"at":"2030-01-31T12:00:00Z"}`, true},
		{"a user's session", RecordPrefix, `{"user":"ana","company":"acme","by":"password"}`, false},
		{"an authenticator named key", RecordPrefix, `{"user":"ana","company":"acme","by":"key"}`, false},
		{"a machine token", RecordPrefix, `{"user":"ana","company":"acme","machine":true}`, false},
		{"an application's record", RecordPrefix, `{"by":"key","secret":"s"}`, false},
		{"an application's time", SeenPrefix, `{"at":"noon","secret":"s"}`, false},
		{"no object", RecordPrefix, `"secret"`, false},
		{"another prefix", "portal/oidc/", ofKey, false},
	} {
		if got := IsDocument(c.prefix+"1", []byte(c.value)); got != c.want {
			t.Errorf("%s: %t, want %t", c.name, got, c.want)
		}
	}
}

package portalcmd

import (
	"strings"
	"testing"
)

func TestToUTF8(t *testing.T) {
	for _, c := range []struct{ file, encoding, want, fault string }{
		{"S\xf8ren?", "windows-1252", "Søren?", ""},
		{"?ukasz", "windows-1252", "?ukasz", ""}, // the server refuses its row
		{"\ufeffSøren", "windows-1252", "\ufeffSøren", ""},
		{"Søren,Why?Not", "utf-8", "Søren,Why?Not", ""},
		{"Søren", "windows-1252", "", "the file is UTF-8: omit --encoding"},
		{"S\xf8ren,https://acme.example/?id=1", "windows-1252", "Søren,https://acme.example/?id=1", ""},
	} {
		got, err := toUTF8([]byte(c.file), c.encoding)
		if string(got) != c.want || (err == nil) != (c.fault == "") || (err != nil && !strings.Contains(err.Error(), c.fault)) {
			t.Errorf("%q as %s: %q, %v; want %q, %q", c.file, c.encoding, got, err, c.want, c.fault)
		}
	}
}

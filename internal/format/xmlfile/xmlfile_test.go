package xmlfile

import (
	"bytes"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

func TestDecode(t *testing.T) {
	for _, c := range []struct{ file, end, refusal string }{
		{"\ufeff<ä/>\r", "\ufeff<ä/>\r", ""},
		{"\xff\xfe<\x00\xe4\x00", "\ufeff<ä", ""},
		{"\xfe\xff\x00<\x00\xe4", "<ä", ""},
		{"<\x00a\x00", "", "save it as UTF-8"},
		{`<?xml encoding="utf-16"?>ä`, ">ä", ""},
		{"<?xml encoding = 'ISO-8859-1'?>\xe4", ">ä", ""},
		{"<?xml encoding='Shift_JIS'?>\x82\xa0", ">あ", ""},
		{"<?xml encoding='UTF-8'?>\xe4", "", "declares no other"},
		{"<?xml encoding='x'?>\xe4", "", `"x" is not supported`},
		{"\xff\xfe<\x00a", "", "without loss"},
		{"\xff\xfe\x00\x00", "", "save it as UTF-8"},
	} {
		text, _, err := Decode([]byte(c.file))
		if !strings.HasSuffix(text, c.end) || (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%q: got %q, %v; want %q, %q", c.file, text, err, c.end, c.refusal)
		}
	}
}

func FuzzDecode(tf *testing.F) {
	f := testenv.NewCorpus(tf)
	for _, seed := range []string{"\ufeff<a/>\r\n", "\xfe\xff\x00<", "<?xml encoding='koi8-r'?>\xe4"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, file string) {
		if text, name, err := Decode([]byte(file)); err == nil {
			if back, err := Encode(text, name); err != nil || !bytes.Equal(back, []byte(file)) {
				t.Errorf("%q comes back as %q, %v", file, back, err)
			}
		}
	})
}

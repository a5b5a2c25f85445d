package attribution

import (
	"net/http"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
)

func TestDecoding(t *testing.T) {
	longest := strings.Repeat("é", MaxReason/2)
	for value, want := range map[string]string{
		"":                    "",
		"a+b%20c":             "a+b c",
		"50% done":            "50% done",
		"100%de":              "100%de",
		Encode("%41 承認\n"):    "%41 承認\n",
		EncodeRaw("José %41"): "José %41",
		EncodeRaw("Jos\xe9"):  "José",
		Encode(longest):       longest,
	} {
		claim, err := FromHeaders(http.Header{"Pemba-Reason": {value}}.Values)
		if err != nil || claim != (Claim{Reason: want}) {
			t.Errorf("%q is %+v, %v; want %q", value, claim, err, want)
		}
	}
}

func TestRefusals(t *testing.T) {
	for _, c := range []struct {
		header string
		values []string
	}{
		{headers.Reason, []string{strings.Repeat("a", MaxReason+1)}},
		{headers.OnBehalfOf, []string{strings.Repeat("a", MaxOnBehalfOf+1)}},
		{headers.OnBehalfOf, []string{"user:ana", "user:bo"}},
		{headers.Reason, []string{"\xff"}},
	} {
		_, err := FromHeaders(http.Header{http.CanonicalHeaderKey(c.header): c.values}.Values)
		if err == nil || !strings.Contains(err.Error(), c.header) {
			t.Errorf("%s %.40q: %v", c.header, c.values, err)
		}
	}
}

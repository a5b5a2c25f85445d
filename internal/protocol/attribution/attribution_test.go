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
		"":                 "",
		"a+b%20c":          "a+b c",
		"50%25 off":        "50% off",
		Encode("%41 承認\n"): "%41 承認\n",
		Encode(longest):    longest,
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
	} {
		_, err := FromHeaders(http.Header{http.CanonicalHeaderKey(c.header): c.values}.Values)
		if err == nil || !strings.Contains(err.Error(), c.header) {
			t.Errorf("%s %.40q: %v", c.header, c.values, err)
		}
	}
}

func TestOtherEncodingsAreRefused(t *testing.T) {
	for _, value := range []string{"50% off", "100%", "100%de", "Jos%E9", "Jos\xe9"} {
		claim, err := FromHeaders(http.Header{"Pemba-Reason": {value}}.Values)
		if err == nil || !strings.Contains(err.Error(), "write %25 for a percent sign") {
			t.Errorf("%q is %+v, %v", value, claim, err)
		}
	}
}

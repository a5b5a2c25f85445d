package mail

import (
	"fmt"
	"strings"

	"golang.org/x/net/idna"
)

// addressed is an address in the form for the mail server.
type addressed struct {
	text string
	utf8 bool // the mail server must support SMTPUTF8 (RFC 6531)
}

// address converts the domain of an address to its ASCII form, which every mail server
// understands (RFC 5891). The part before the @ has no such form.
func address(text string) (addressed, error) {
	at := strings.LastIndexByte(text, '@')
	if ascii(text) {
		return addressed{text: text}, nil
	}
	domain, err := idna.Lookup.ToASCII(text[at+1:])
	if err != nil {
		return addressed{}, fmt.Errorf("the domain of %q: %w", text, err)
	}
	return addressed{text[:at+1] + domain, !ascii(text[:at+1])}, nil
}

func ascii(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r >= 0x80 })
}

// helloName returns the default name for the greeting. Many servers refuse a name without
// a domain. So it is the host name if that has a domain, and otherwise the domain of the
// sender's address.
func helloName(host, domain string) string {
	host = strings.Trim(host, ".")
	if strings.Contains(host, ".") {
		return host
	}
	return domain
}

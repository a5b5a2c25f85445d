package cli

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/protocol/attribution"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
)

// AttributionFlags adds --on-behalf-of and --reason to a command that writes, and has its RunE.
func AttributionFlags(c *cobra.Command) {
	textHeaderFlag(c, "on-behalf-of", headers.OnBehalfOf, attribution.MaxOnBehalfOf,
		"person for whom the change is made, such as user:ana, for the history; at most 512 bytes")
	if c.Flags().Lookup("reason") == nil { // the request of a schema write has a field for it
		textHeaderFlag(c, "reason", headers.Reason, attribution.MaxReason, "reason for the change, for the history; at most 1,000 bytes")
	}
}

func textHeaderFlag(c *cobra.Command, name, header string, limit int, usage string) {
	run := c.RunE
	text := c.Flags().String(name, "", usage)
	c.RunE = func(c *cobra.Command, args []string) error {
		switch {
		case len(*text) > limit:
			return Usagef("--%s has %d bytes; at most %d are allowed", name, len(*text), limit)
		case !utf8.ValidString(*text):
			return Usagef("--%s %q is not UTF-8; check the encoding of the terminal or script", name, *text)
		case *text != "":
			c.SetContext(metadata.AppendToOutgoingContext(c.Context(), header, attribution.Encode(*text)))
		}
		return run(c, args)
	}
}

// By returns "by svc for user:ana (the reason)", without the parts that are empty.
func By(actor string, claim attribution.Claim) string {
	var parts []string
	if actor != "" {
		parts = append(parts, "by "+OneLine(actor))
	}
	if claim.OnBehalfOf != "" {
		parts = append(parts, "for "+OneLine(claim.OnBehalfOf))
	}
	if claim.Reason != "" {
		parts = append(parts, "("+OneLine(claim.Reason)+")")
	}
	return strings.Join(parts, " ")
}

// Author is By for a list, in which an actor without a claim stands alone.
func Author(actor string, claim attribution.Claim) string {
	if claim.IsEmpty() {
		return actor
	}
	return By(actor, claim)
}

// OneLine escapes the characters with which a writer could add a line, reorder one, or control a
// terminal. Joiners stay, because several scripts need them.
func OneLine(text string) string {
	var line strings.Builder
	for _, r := range text {
		if unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control) {
			line.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		} else {
			line.WriteRune(r)
		}
	}
	return line.String()
}

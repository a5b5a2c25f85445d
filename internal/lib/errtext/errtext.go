// Package errtext shortens the text of an error, so that it fits into gRPC's headers.
package errtext

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// MaxMessage is the largest size of an error text in a header, in bytes. The text
// is sent twice, as the message and in the details of the status, and nginx
// accepts only 4 KiB of headers by default.
const MaxMessage = 1300

// maxShortened is the largest size of a result of Shorten, which appends a note.
const maxShortened = MaxMessage + 50

// Fits reports whether a text is no longer than a result of Shorten can be.
func Fits(msg string) bool { return headerSize(msg) <= maxShortened }

// Shorten cuts a text that is too long, at the end of a line if it has several.
func Shorten(msg string) string {
	if headerSize(msg) <= MaxMessage {
		return msg
	}
	kept := 0
	for size := 0; ; {
		_, n := utf8.DecodeRuneInString(msg[kept:])
		size += headerSize(msg[kept : kept+n])
		if size > MaxMessage {
			break
		}
		kept += n
	}
	end := strings.LastIndexByte(msg[:kept], '\n')
	if end < 0 {
		return msg[:kept] + "…"
	}
	return fmt.Sprintf("%s\n… and %d more lines", msg[:end], strings.Count(msg[end:], "\n"))
}

// headerSize returns the size of a text in a gRPC header, where each byte that is
// not printable ASCII takes three bytes.
func headerSize(msg string) int {
	n := len(msg)
	for i := range len(msg) {
		if c := msg[i]; c < ' ' || c > '~' || c == '%' {
			n += 2
		}
	}
	return n
}

package textfile

import (
	"encoding/binary"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
)

func utf16Of(order binary.AppendByteOrder, text string) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

// TestDecode reads one text as different programs save it, whole and byte by byte.
func TestDecode(t *testing.T) {
	const text = "definition user {}\n\n// Zoë 😀\n"
	for name, saved := range map[string]string{
		"as it is":          text,
		"UTF-8 with a mark": Mark + text,
		"UTF-16, little":    "\xff\xfe" + utf16Of(binary.LittleEndian, text),
		"UTF-16, big":       "\xfe\xff" + utf16Of(binary.BigEndian, text),
		"old Mac":           strings.ReplaceAll(text, "\n", "\r"),
	} {
		whole, err := Decode([]byte(saved))
		if err != nil || string(whole) != text {
			t.Errorf("%s: %q, %v", name, whole, err)
		}
		slowly, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(saved))))
		if err != nil || string(slowly) != text {
			t.Errorf("%s, byte by byte: %q, %v", name, slowly, err)
		}
	}
	for _, same := range []string{"", "\n", "a", "a\r\nb\r\n", "\r\n", "caf\xe9\n", "\xef\xbb", "\xff"} {
		if got, err := Decode([]byte(same)); err != nil || string(got) != same {
			t.Errorf("%q became %q, %v", same, got, err)
		}
	}
}

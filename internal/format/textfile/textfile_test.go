package textfile

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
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
	for _, same := range []string{"", "\n", "a", "a\r\nb\r\n", "\r\n", strings.Repeat("é\r\n", 5000)} {
		if got, err := Decode([]byte(same)); err != nil || string(got) != same {
			t.Errorf("%q became %q, %v", same, got, err)
		}
	}
}

func TestRefusesOtherEncodings(t *testing.T) {
	for saved, line := range map[string]int{
		"a\nS\xf8ren\n":                        2,
		"a\r\nb\r// caf\xe9":                   3,
		Mark + "\xe9":                          1,
		"\xef\xbb":                             1,
		strings.Repeat("é\n", 5000) + "\xe9\n": 5001,
		utf16Of(binary.LittleEndian, "a\nb\n"): 1,
		"\xff\xfe\x00\x00a\x00\x00\x00":        1,
	} {
		for _, in := range []io.Reader{strings.NewReader(saved), iotest.OneByteReader(strings.NewReader(saved))} {
			r := NewReader(in)
			for range 2 { // a caller that has only peeked must get the error again
				_, err := io.ReadAll(r)
				if fault, ok := errors.AsType[*EncodingError](err); !ok || fault.Line != line {
					t.Errorf("%.20q: %v; want line %d", saved, err, line)
				}
			}
		}
	}
}

func TestReadPEM(t *testing.T) {
	const text = "Bag Attributes\n    friendlyName: M\xfcller\n-----BEGIN CERTIFICATE-----\n"
	name := filepath.Join(t.TempDir(), "cert.pem")
	if err := os.WriteFile(name, []byte(Mark+text), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadPEM(name); err != nil || string(got) != text {
		t.Errorf("%q, %v", got, err)
	}
}

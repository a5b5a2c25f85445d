// Package objectid encodes arbitrary names as valid ids, defines what an id prefix matches, and
// recognizes long numeric ids that a spreadsheet has rounded.
package objectid

import (
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/pemba-authz/pemba/engine"
)

// Code is a reversible encoding of arbitrary names into names that a grammar
// accepts. An acceptable name stays as it is, unless it begins with the prefix. Any
// other name becomes the prefix followed by its bytes: plain bytes unchanged, all
// others as the escape character and two hexadecimal digits. Every name has exactly
// one encoded form, and decoding returns the name. The zero value changes nothing.
type Code struct {
	prefix string
	escape byte
	plain  func(byte) bool
	accept func(string) bool
}

// ID encodes object ids: "beth@the-smiths.com" is stored as
// "=_beth=40the-smiths=2ecom". "*" is never the wildcard, so it is stored as
// "=_=2a".
var ID = Code{"=_", '=', func(b byte) bool { return b != '=' && isIDByte(b) },
	func(s string) bool { return engine.CheckObjectID(s) == nil }}

// Action encodes action names as permission names: "GET" is the permission
// "enc__47_45_54".
var Action = Code{"enc_", '_', func(b byte) bool { return ('a' <= b && b <= 'z') || ('0' <= b && b <= '9') },
	func(s string) bool { return engine.CheckRelationName(s) == nil }}

func isIDByte(b byte) bool {
	return ('a' <= b && b <= 'z') || ('A' <= b && b <= 'Z') || ('0' <= b && b <= '9') || strings.IndexByte("/_|-=+", b) >= 0
}

// Encode returns the stored form of a name.
func (c Code) Encode(name string) string {
	if c.prefix == "" || (c.accept(name) && !strings.HasPrefix(name, c.prefix)) {
		return name
	}
	var b strings.Builder
	b.WriteString(c.prefix)
	for i := range len(name) {
		if c.plain(name[i]) {
			b.WriteByte(name[i])
			continue
		}
		b.WriteByte(c.escape)
		b.WriteString(hex.EncodeToString([]byte{name[i]}))
	}
	return b.String()
}

// Decode reverses Encode. It returns a name that was not encoded unchanged.
func (c Code) Decode(stored string) string {
	rest, ok := strings.CutPrefix(stored, c.prefix)
	if !ok || c.prefix == "" {
		return stored
	}
	var name []byte
	for len(rest) > 0 {
		if rest[0] != c.escape {
			name = append(name, rest[0])
			rest = rest[1:]
			continue
		}
		if len(rest) < 3 {
			return stored
		}
		b, err := hex.DecodeString(rest[1:3])
		if err != nil {
			return stored
		}
		name = append(name, b...)
		rest = rest[3:]
	}
	if c.Encode(string(name)) != stored {
		return stored
	}
	return string(name)
}

// WithHint adds the remedy to an error that ends with engine.CheckObjectID's refusal of a
// character. That text itself must not change, because the state machine stores refusals.
func WithHint(err error) error {
	if err == nil || !strings.HasSuffix(err.Error(), "/ _ | - = + are allowed") {
		return err
	}
	if text, explained := ExplainRounded(err.Error()); explained {
		return fmt.Errorf("%w%s", err, strings.TrimPrefix(text, err.Error()))
	}
	return fmt.Errorf("%w; encode other text with the client's EncodeID or `pemba id encode` (see docs/build/writing-and-deleting.md#encoded-ids)", err)
}

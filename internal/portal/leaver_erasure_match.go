package portal

import (
	"bytes"
	"encoding/json"
	"iter"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/pemba-authz/pemba/internal/lib/humanize"
)

// eraser removes one user's aliases from text. Sentences name people without their ids, so
// it has to tell the user from others who have the same name, or a longer one.
type eraser struct {
	id          string
	aliases     map[string]alias // by text
	namesakes   []namesake
	from, until time.Time // of the user's creation, and of the last record about them
}

// namesake is another user's name or address that is or contains an alias.
type namesake struct {
	id, text string
	created  time.Time
}

func newEraser(id string) *eraser { return &eraser{id: id, aliases: map[string]alias{}} }

func (x *eraser) add(aliases ...alias) {
	for _, a := range aliases {
		if a.Text == "" || a.Text == erasedName || a.Text == erasedText {
			continue
		}
		if known, ok := x.aliases[a.Text]; !ok || known.Part {
			x.aliases[a.Text] = a
		}
	}
}

// resembling returns those of another user's aliases in which one of this user's occurs.
func (x *eraser) resembling(id string, created time.Time, theirs []alias) []namesake {
	var out []namesake
	for _, a := range theirs {
		if !a.Part && x.replace(a.Text, scope{words: true, parts: true}) != a.Text {
			out = append(out, namesake{id, a.Text, created})
		}
	}
	return out
}

// scope says what is removed from a text, besides addresses and names of several words.
type scope struct {
	words bool // names of one word
	parts bool // aliases that are marked as Part

	namesakes []namesake
	meant     func(namesake) bool // whether a name that both have refers to the namesake; nil: it does
}

// replace returns the text without the user's aliases.
func (x *eraser) replace(text string, s scope) string {
	var hidden []bool // by byte
	for _, a := range x.aliases {
		if (a.Part && !s.parts) || (oneWord(a.Text) && !s.words) {
			continue
		}
		for from, to := range occurrences(text, a.Text) {
			if hidden == nil {
				hidden = make([]bool, len(text))
			}
			if !s.spares(text, a, from, to) {
				copy(hidden[from:], slices.Repeat([]bool{true}, to-from))
			}
		}
	}
	if hidden == nil {
		return text
	}
	var out strings.Builder
	for i, hide := range hidden {
		if !hide {
			out.WriteByte(text[i])
		} else if i == 0 || !hidden[i-1] {
			out.WriteString(erasedText)
		}
	}
	return out.String()
}

// spares reports whether an occurrence of an alias belongs to the name of another user.
func (s *scope) spares(text string, a alias, from, to int) bool {
	for _, n := range s.namesakes {
		if len(n.text) < to-from {
			continue
		}
		offset := max(0, to-len(n.text))
		for begin, end := range occurrences(text[offset:min(len(text), from+len(n.text))], n.text) {
			if offset+begin <= from && to <= offset+end && (end-begin > to-from || a.Part || s.meant == nil || s.meant(n)) {
				return true
			}
		}
	}
	return false
}

func oneWord(name string) bool { return !strings.ContainsAny(name, " @") }

// occurrences yields where a name stands in a text, other than inside a longer word or
// address. Case matters only for a single word, which may also be an ordinary one.
func occurrences(text, name string) iter.Seq2[int, int] {
	return func(yield func(from, to int) bool) {
		folded, wanted := foldCase(text), foldCase(name)
		for from := 0; ; from++ {
			i := strings.Index(folded[from:], wanted)
			if i < 0 {
				return
			}
			from += i
			to := from + len(wanted)
			if found := text[from:to]; oneWord(name) && found != name && found != humanize.Capital(name) {
				continue
			}
			if standsAlone(text[:from], text[to:]) && !yield(from, to) {
				return
			}
		}
	}
}

// foldCase converts valid UTF-8 to lower case where that keeps the offsets.
func foldCase(text string) string {
	return strings.Map(func(r rune) rune {
		if lower := unicode.ToLower(r); utf8.RuneLen(lower) == utf8.RuneLen(r) {
			return lower
		}
		return r
	}, text)
}

// standsAlone reports whether neither neighbour continues a word or an address.
func standsAlone(before, after string) bool {
	const joiners = ".-_+@"
	last, size := utf8.DecodeLastRuneInString(before)
	if strings.ContainsRune(joiners, last) {
		last, _ = utf8.DecodeLastRuneInString(before[:len(before)-size])
	}
	next, size := utf8.DecodeRuneInString(after)
	if strings.ContainsRune(joiners, next) {
		next, _ = utf8.DecodeRuneInString(after[size:])
	}
	inWord := func(r rune) bool { // scripts without spaces have no boundaries to look for
		return unicode.In(r, unicode.Letter, unicode.Digit) && !unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Thai)
	}
	return !inWord(last) && !inWord(next)
}

// mapStrings applies change to every string of a JSON value, with the name of the member
// that holds it. If nothing changes, it returns the same bytes.
func mapStrings(value []byte, change func(member, text string) string) ([]byte, error) {
	if len(value) == 0 {
		return value, nil
	}
	var root any
	dec := json.NewDecoder(bytes.NewReader(value))
	dec.UseNumber()
	if err := dec.Decode(&root); err != nil {
		return nil, err
	}
	changed := false
	var walk func(member string, node any) any
	walk = func(member string, node any) any {
		switch node := node.(type) {
		case string:
			text := change(member, node)
			changed = changed || text != node
			return text
		case []any:
			for i := range node {
				node[i] = walk(member, node[i])
			}
		case map[string]any:
			for name := range node {
				node[name] = walk(name, node[name])
			}
		}
		return node
	}
	root = walk("", root)
	if !changed {
		return value, nil
	}
	return json.Marshal(root)
}

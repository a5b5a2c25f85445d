package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/unicode/norm"
)

// UTF8 is the name that Guess returns for UTF-8.
const UTF8 = "UTF-8"

// codePage is an encoding with one byte for each character.
type codePage struct {
	name string
	*charmap.Charmap
	strict int // a text may have one oddity per this many letters; higher for pages in which any bytes look like words
	rare   int // oddities that are added because the page is rare

	letters string // lower-case letters of its language, if the page has only one; others are odd
}

// codePages are the encodings that spreadsheets use when they do not save Unicode, the
// most common first. The pages of Windows are followed by "CSV (Macintosh)" and "CSV
// (MS-DOS)".
var codePages = []codePage{
	{"Windows-1252", charmap.Windows1252, 1, 0, ""}, {"Windows-1254", charmap.Windows1254, 1, 0, "çğıiöşüâîû"}, {"Windows-1250", charmap.Windows1250, 1, 0, ""},
	{"Windows-1251", charmap.Windows1251, 4, 0, ""}, {"Windows-1253", charmap.Windows1253, 4, 0, ""}, {"Windows-1257", charmap.Windows1257, 1, 1, ""},
	{"Mac OS Roman", charmap.Macintosh, 3, 0, ""}, {"code page 850", charmap.CodePage850, 3, 0, ""}, {"code page 866", charmap.CodePage866, 4, 0, ""},
}

var errUnknown = errors.New("its encoding is unknown: save it as “CSV UTF-8”")

// Guess decodes a file like Decode, but also recognises the code pages in which
// spreadsheets save. Such a file does not name its encoding, so Guess chooses the one in
// which the words look least odd. If two code pages are equally likely, the error shows
// both readings. Guess also returns the name of the encoding.
func Guess(data []byte) (text []byte, encoding string, err error) {
	found := encodingOf(data)
	if text, err = Decode(data); err != nil {
		return nil, "", err
	}
	switch {
	case found == utf16Little || found == utf16Big:
		return text, "UTF-16", nil
	case utf8.Valid(text):
		return text, UTF8, nil
	}
	return ofPage(text)
}

// judged is how many bytes are examined. Names soon show which language they are in.
const judged = 64 << 10

// reading is a text as decoded with one code page.
type reading struct {
	codePage
	text string
	odd  int
}

func ofPage(data []byte) ([]byte, string, error) {
	telling := lettersOf(data)
	high := 0
	for _, c := range telling {
		if c >= utf8.RuneSelf {
			high++
		}
	}
	var best []reading
	for _, page := range codePages {
		text, err := page.NewDecoder().Bytes(telling)
		if err != nil {
			return nil, "", err
		}
		r := reading{page, string(text), page.rare + page.foreign(string(text)) + oddities([]rune(string(text)))}
		if len(best) > 0 && r.odd < best[0].odd {
			best = best[:0]
		}
		if len(best) == 0 || r.odd == best[0].odd {
			best = append(best, r)
		}
	}
	first := best[0]
	if first.odd*first.strict > high {
		return nil, "", errUnknown
	}
	for _, other := range best[1:] {
		if other.text != first.text && first.name != codePages[0].name { // the first code page is so common that it wins a tie
			return nil, "", differ(first, other)
		}
	}
	text, err := first.NewDecoder().Bytes(data)
	return text, first.name, err
}

// foreign counts the letters outside ASCII that are not in the language of the code page.
func (p *codePage) foreign(text string) int {
	n := 0
	for _, r := range text {
		if p.letters != "" && r >= utf8.RuneSelf && unicode.IsLetter(r) && !strings.ContainsRune(p.letters, unicode.ToLower(r)) {
			n++
		}
	}
	return n
}

// lettersOf returns the first lines that are not valid UTF-8, up to about twice the size
// judged.
func lettersOf(data []byte) []byte {
	var out []byte
	for line := range bytes.Lines(data) {
		if !utf8.Valid(line) && len(out) < judged {
			out = append(out, line[:min(len(line), judged)]...)
		}
	}
	return out
}

// differ returns an error that shows the first line that two code pages decode
// differently.
func differ(a, b reading) error {
	as := strings.Split(a.text, "\n")
	bs := strings.Split(b.text, "\n")
	for i := range as {
		if as[i] != bs[i] {
			return fmt.Errorf("its encoding is ambiguous: the text could be %.80q (%s) or %.80q (%s); save it as “CSV UTF-8”", strings.TrimSpace(as[i]), a.name, strings.TrimSpace(bs[i]), b.name)
		}
	}
	return errUnknown
}

// oddities counts what looks wrong in a text: symbols and capitals inside words, words
// with letters of two scripts, and letters in places where no language has them.
func oddities(text []rune) int {
	odd := 0
	for i, r := range text {
		if r < utf8.RuneSelf {
			continue
		}
		w := &beside{r: r}
		for n, at := range []int{i - 2, i - 1, i + 1} {
			if at >= 0 && at < len(text) {
				*[]*rune{&w.first, &w.before, &w.after}[n] = text[at]
			}
		}
		switch {
		case r == utf8.RuneError, unicode.IsControl(r):
			odd += 20
		case !unicode.IsLetter(r), strings.ContainsRune("ƒªº", r):
			odd += w.sign()
		default:
			odd += w.shape() + w.sound()
		}
	}
	return odd
}

// beside is a character and its neighbours.
type beside struct{ first, before, r, after rune }

// sign rates a symbol. In normal text, symbols are at the edges of words.
func (w *beside) sign() int {
	before := unicode.IsLetter(w.before)
	after := unicode.IsLetter(w.after)
	is := func(signs string) bool { return strings.ContainsRune(signs, w.r) }
	switch {
	case is("’\u00a0"), before && after && is("·"), !before && is("“‘„«"), !after && is("”»®™°§"), !(before && after) && is("–—…€"):
		return 0
	case w.r == '–' && before && after:
		return 1
	case before, after, w.before >= utf8.RuneSelf, w.after >= utf8.RuneSelf:
		return 5
	}
	return 2
}

// shape rates capitals and mixed scripts.
func (w *beside) shape() int {
	odd := 0
	up, low := unicode.IsUpper(w.r), unicode.IsLower(w.r)
	switch {
	case up && unicode.IsLower(w.before), low && w.r != 'ß' && unicode.IsUpper(w.after),
		up && unicode.IsUpper(w.before) && unicode.IsLower(w.after),
		low && unicode.IsUpper(w.before) && unicode.IsUpper(w.first):
		odd += 3
	}
	latin := unicode.Is(unicode.Latin, w.r)
	for _, other := range []rune{w.before, w.after} {
		if unicode.IsLetter(other) && unicode.Is(unicode.Latin, other) != latin {
			odd += 3
		}
	}
	if latin && ((w.before >= utf8.RuneSelf && w.after >= utf8.RuneSelf) || strings.ContainsRune(`{}[]\^_~<>$`, w.after)) {
		odd += 2
	}
	return odd
}

// sound rates the position of a letter. Where one code page has a vowel, another often
// has a consonant. Where both have the same kind, the neighbours tell the languages
// apart.
func (w *beside) sound() int {
	before := soundOf(w.before)
	kind := soundOf(w.r)
	after := soundOf(w.after)
	heap := (kind == vowel && before == vowel && after == vowel) || (kind == consonant && before == consonant && after != vowel)
	if !unicode.Is(unicode.Latin, w.r) {
		return one(heap)
	}
	next := unicode.ToLower(w.after)
	odd := false
	switch unicode.ToLower(w.r) {
	case 'ñ': // Spanish; Polish has ń elsewhere
		odd = after != vowel
	case 'ń':
		odd = after == vowel
	case 'õ': // Portuguese; Hungarian has ő elsewhere
		odd = next != 'e'
	case 'ã':
		heap = false
	case 'ő', 'ă':
		odd = next == 'o' || next == 'e'
	case 'ì', 'ò', 'ù': // Italian; Czech has ě, ň and ů inside of words
		odd = unicode.IsLetter(w.after)
	case 'à', 'è': // where Slavic languages have consonants
		odd = after == vowel
	case 'ø', 'æ':
		odd = before == vowel || after == vowel
	case 'œ':
		odd = next != 'u' && next != 'i'
	case 'đ': // Croatian; Icelandic has ð after vowels, and Turkish ğ
		odd = before == vowel
	case 'ğ':
		odd = before != vowel
	case 'ð', 'þ', 'ý', 'ÿ': // Icelandic; Turkish and Czech are more common
		odd = true
	}
	return one(odd) + 2*one(heap)
}

func one(is bool) int {
	if is {
		return 1
	}
	return 0
}

type sound int

const (
	neither sound = iota
	vowel
	consonant
)

// soundOf returns whether a letter is a vowel or a consonant. The letter y and the
// Cyrillic signs are neither.
func soundOf(r rune) sound {
	r, _ = utf8.DecodeRuneInString(norm.NFD.String(string(unicode.ToLower(r))))
	switch {
	case !unicode.IsLetter(r), strings.ContainsRune("yьъ", r):
		return neither
	case strings.ContainsRune("aeiouøæœıаеиоуыэюяієαεηιουω", r):
		return vowel
	}
	return consonant
}

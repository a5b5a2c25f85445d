// Package normalize normalizes text that people type, paste and save in many ways: the
// same letters as different bytes, invisible characters, capitals, and the words of
// spreadsheets for true and false. Clean returns the form for storing, Fold the
// form for searching and comparing.
package normalize

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// Clean returns the form of a text in which it is stored: composed (NFC), without
// invisible characters, with plain spaces, and without space around it. Line ends
// and tabs inside stay. A text that is not valid UTF-8 is returned unchanged.
func Clean(s string) string {
	if ascii(s) {
		return strings.TrimSpace(s)
	}
	if !utf8.ValidString(s) {
		return s
	}
	var b strings.Builder
	var last rune
	for i, r := range s {
		next, _ := utf8.DecodeRuneInString(s[i+utf8.RuneLen(r):])
		switch {
		case hidden(r), joiner(r) && !joins(last) && !joins(next):
			continue
		case r == '\u0085', r == '\u2028', r == '\u2029':
			r = '\n'
		case r != ' ' && unicode.Is(unicode.Zs, r):
			r = ' '
		}
		b.WriteRune(r)
		last = r
	}
	return strings.TrimFunc(norm.NFC.String(b.String()), func(r rune) bool { return unicode.IsSpace(r) || embeds(r) })
}

// Line is Clean for a text of one line. It also replaces tabs, and several spaces, by one
// space.
func Line(s string) string {
	s = strings.ReplaceAll(Clean(s), "\t", " ")
	for strings.Contains(s, "  ") {
		s = strings.ReplaceAll(s, "  ", " ")
	}
	return s
}

func ascii(s string) bool {
	for i := range len(s) {
		if s[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

// hidden reports whether a character is invisible and has no meaning, such as a
// byte order mark, a soft hyphen or an empty filler.
func hidden(r rune) bool {
	switch r {
	case '\u00ad', '\u034f', '\u180e', '\u200b', '\ufeff', '\u3164', '\uffa0':
		return true
	}
	return (r >= '\u2060' && r <= '\u2064') || (r >= '\U000e0000' && r <= '\U000e007f')
}

// joiner reports whether a character controls how its neighbours are drawn. It has
// a meaning in some scripts and in emoji. In other scripts it is useless, and
// usually a remnant of copied text.
func joiner(r rune) bool { return (r >= '\u200c' && r <= '\u200f') || r == '\u061c' }

// joins reports whether a character belongs to a script in which joiners have a
// meaning.
func joins(r rune) bool {
	return ((r >= '\u0590' && r < '\u1e00') || (r >= '\u2600' && r != utf8.RuneError)) && !hidden(r) && !joiner(r)
}

// embeds reports whether a character changes the direction of the text after it.
// Around a text, it is a remnant of copying. Inside a text, it can make a name look
// like another one.
func embeds(r rune) bool {
	return (r >= '\u202a' && r <= '\u202e') || (r >= '\u2066' && r <= '\u2069')
}

// letters replaces letters that Unicode does not decompose, and typographic quotes,
// by what people type without them on their keyboard.
var letters = strings.NewReplacer("ß", "ss", "ø", "o", "æ", "ae", "œ", "oe", "ł", "l", "đ", "d", "ð", "d", "þ", "th", "ı", "i", "ħ", "h", "ŧ", "t", "ς", "σ", "’", "'", "‘", "'", "ʼ", "'")

// Fold returns the form of a text for searching and sorting: without capitals and
// accents, so that "muller" finds "Müller".
func Fold(s string) string {
	if ascii(s) {
		return strings.ToLower(s)
	}
	var b strings.Builder
	for _, r := range strings.ToLower(norm.NFKD.String(s)) {
		if !unicode.Is(unicode.Mn, r) && !hidden(r) && !joiner(r) {
			b.WriteRune(r)
		}
	}
	return letters.Replace(b.String())
}

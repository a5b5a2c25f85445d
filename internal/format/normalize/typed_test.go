package normalize

import (
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"
)

// TestClean cleans the same text, copied from different places.
func TestClean(t *testing.T) {
	for what, c := range map[string][2]string{
		"as it is":                      {"Jörg Müller", "Jörg Müller"},
		"plain":                         {"  Bea Holm\r\n", "Bea Holm"},
		"letters and dots apart":        {"Jo\u0308rg Mu\u0308ller", "Jörg Müller"},
		"a space that does not break":   {"\u00a0Jörg\u00a0Müller\u202f", "Jörg Müller"},
		"of a web page":                 {"\u200bJörg\u00ad Mül\u200bler\ufeff", "Jörg Müller"},
		"of an address book":            {"\u202aJörg Müller\u202c", "Jörg Müller"},
		"of a text from right to left":  {"\u200eJörg\u200f Müller\u200e", "Jörg Müller"},
		"Persian needs its joiner":      {"علی\u200cرضا", "علی\u200cرضا"},
		"emoji need theirs":             {"👩\u200d💻", "👩\u200d💻"},
		"a wide space":                  {"山田\u3000太郎", "山田 太郎"},
		"a line end of its own kind":    {"é\u2028b", "é\nb"},
		"a turned direction stays seen": {"é\u202egnp.exe", "é\u202egnp.exe"},
		"not UTF-8":                     {" M\xfcller", " M\xfcller"},
		"only what nobody sees":         {"\u200b\u3164\u00a0", ""},
	} {
		if got := Clean(c[0]); got != c[1] {
			t.Errorf("%s: %q, want %q", what, got, c[1])
		}
	}
	if got := Line(" Claims\u00a0 \t Team "); got != "Claims Team" {
		t.Errorf("%q", got)
	}
}

// TestFold finds names by what people type on other keyboards.
func TestFold(t *testing.T) {
	for name, typed := range map[string]string{
		"Müller": "muller", "Mu\u0308ller": "MÜLLER", "Łukasz Żółć": "lukasz zolc", "Sørensen": "sorensen", "Weiß": "weiss", "Đorđević": "dordevic",
		"Ægir": "aegir", "Yıldız": "YILDIZ", "O’Brien": "o'brien", "Ёлкина": "елкина", "Άννα": "αννα", "Ｂｅａ": "bea", "Søren\u200b": "soren",
	} {
		if a, b := Fold(name), Fold(typed); a != b {
			t.Errorf("%s is %q, and %s is %q", name, a, typed, b)
		}
	}
}

// TestStable checks that Clean does not change a clean text, and that it does not
// affect searches.
func TestStable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := rapid.String().Draw(t, "text")
		clean := Line(s)
		if Line(clean) != clean || !utf8.ValidString(clean) {
			t.Fatalf("%q becomes %q, and that %q", s, clean, Line(clean))
		}
		if f := Fold(clean); Fold(f) != f {
			t.Fatalf("%q is folded to %q, and that to %q", clean, f, Fold(f))
		}
	})
}

func TestTruth(t *testing.T) {
	for _, word := range strings.Fields("true TRUE WAHR VRAI VERDADERO VERO VERDADEIRO WAAR PRAWDA SANT DOĞRU ИСТИНА Ja oui Sí 1 はい 예") {
		if value, ok := Truth(word); !value || !ok {
			t.Errorf("%s: %t, %t", word, value, ok)
		}
	}
	for _, word := range strings.Fields("false FALSCH FAUX FALSO ONWAAR FAŁSZ FALSKT YANLIŞ ЛОЖЬ Nein non não 0") {
		if value, ok := Truth(word); value || !ok {
			t.Errorf("%s: %t, %t", word, value, ok)
		}
	}
	for _, word := range []string{"", " ", "perhaps", "true false", "2", "tru"} {
		if _, ok := Truth(word); ok {
			t.Errorf("%q is taken for a word", word)
		}
	}
	for _, word := range strings.Fields(yes) {
		if strings.Contains(no, " "+word+" ") {
			t.Errorf("%s is both", word)
		}
	}
}

package normalize

import "strings"

// Spreadsheets write true and false in the language of the user, and people write
// yes and no in theirs.
var (
	yes = list(`1 true yes y on x ✓ ✔ active enabled
		wahr ja aktiv vrai oui actif verdadero sí activo vero attivo verdadeiro sim ativo waar actief
		prawda tak aktywny sant sann sand tosi kyllä pravda ano aktivní igaz igen doğru evet aktif
		adevărat da istina resnica tõene tiesa patiess taip cert egia
		истина да істина правда так αληθης αληθες ναι はい 是 예`)
	no = list(`0 false no n off ✗ ✘ inactive disabled deactivated
		falsch nein inaktiv faux non inactif falso inactivo inattivo não inativo onwaar nee inactief
		fałsz nie nieaktywny falskt usann falsk nej nei epätosi ei nepravda ne neaktivní hamis nem yanlış hayır pasif
		fals nu neistina laž väär nepatiesa aplams klaidinga melas gezurra
		ложь нет хибність неправда ні ψευδης ψευδες οχι いいえ 否 아니요`)
)

// list returns the folded words, each with a space before and after it.
func list(words string) string { return " " + strings.Join(strings.Fields(Fold(words)), " ") + " " }

// Truth parses a word for true or false. ok is false for any other text.
func Truth(word string) (value, ok bool) {
	words := strings.Fields(Fold(Clean(word)))
	if len(words) != 1 {
		return false, false
	}
	value = strings.Contains(yes, " "+words[0]+" ")
	return value, value || strings.Contains(no, " "+words[0]+" ")
}

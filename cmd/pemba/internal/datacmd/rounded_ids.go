package datacmd

import (
	"fmt"
	"regexp"
	"strings"
)

// roundedNumber is how a spreadsheet saves a long number, such as 1.04858E+17. A formula may have
// put a prefix before it. That counts only with a fraction, because an id in base64 can end in 1E+17.
var roundedNumber = regexp.MustCompile(`(^-?\d|\d[.,]\d+)[eE]\+\d{2,3}$`)

// refuseRoundedIDs is for commands that delete what a file omits, where such ids would take the
// place of the real ones.
func refuseRoundedIDs(ids ...string) error {
	for _, id := range ids {
		if strings.Contains(id, "+") && roundedNumber.MatchString(id) {
			return fmt.Errorf("the id %.80q is a number that a spreadsheet has rounded: export the ids again, as text. If it is a real id, remove its line, and write it afterwards", id)
		}
	}
	return nil
}

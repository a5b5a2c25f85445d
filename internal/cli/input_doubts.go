package cli

import "strings"

// RefuseDoubts returns the refusal of an input with these doubts, or nil if there are none.
// The command must have the flag --as-is.
func RefuseDoubts(texts []string) error {
	if len(texts) == 0 {
		return nil
	}
	return Refusedf("%s\nCorrect the input, or pass --as-is if all of this is meant", strings.Join(texts, "\n"))
}

package reload

import (
	"slices"
	"strings"
)

// Complete restores the end of a file that was cut off while it was rewritten, so that no entry
// counts as removed only because it was not written yet. The file is cut off if its last entry is
// only the beginning of an entry of the previous version, or if the caller finds it incomplete.
// Otherwise Complete returns the entries as they are.
func Complete(entries, previous []string, incomplete bool) (completed []string, cutOff bool) {
	if len(entries) == 0 {
		return entries, false
	}
	written := entries[:len(entries)-1]
	last := entries[len(entries)-1]
	if last == "" || slices.Contains(previous, last) {
		return entries, false
	}
	rest := after(previous, written)
	if from := slices.IndexFunc(rest, func(entry string) bool { return strings.HasPrefix(entry, last) }); from >= 0 {
		return slices.Concat(written, rest[from:]), true
	}
	if incomplete {
		return slices.Concat(written, rest), true
	}
	return entries, false
}

// after returns the previous entries that the writer has not reached.
func after(previous, written []string) []string {
	first := map[string]int{} // comments can repeat
	for i, entry := range slices.Backward(previous) {
		first[entry] = i
	}
	reached := 0
	for _, entry := range written {
		if i, ok := first[entry]; ok && strings.TrimSpace(entry) != "" {
			reached = max(reached, i+1)
		}
	}
	return previous[reached:]
}

package humanize

import "strconv"

type integer interface {
	~int | ~int64 | ~uint32 | ~uint64
}

// Count returns "1 file" or "2 files".
func Count[N integer](n N, noun string) string { return Irregular(n, noun, noun+"s") }

// Irregular is Count for a noun whose plural is given: "1 person" or "2 people".
func Irregular[N integer](n N, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return strconv.FormatInt(int64(n), 10) + " " + many
}

// Package timeparse parses the durations, times and points in history that users enter.
package timeparse

import (
	"cmp"
	"errors"
	"math"
	"strconv"
	"strings"
	"time"
)

// TimeForms lists the accepted forms of a time, for error messages.
const TimeForms = "a time with its zone (2026-03-01T14:30:00Z), a date (2026-03-01) or a duration before now (20m, 30d)"

// Moment is a point in history. Exactly one field is set.
type Moment struct {
	Revision uint64
	Token    string
	Time     time.Time
	Ago      time.Duration
}

// Parse parses a revision number, a ZedToken, an RFC 3339 timestamp, a date (00:00 UTC) or a
// duration before now. Only a server can validate a token.
func Parse(text string) (Moment, error) {
	text = strings.TrimSpace(text)
	if n, err := strconv.ParseUint(text, 10, 64); err == nil {
		if n == 0 {
			return Moment{}, errors.New("the first revision is 1")
		}
		return Moment{Revision: n}, nil
	}
	if ago, err := ParseDuration(text); err == nil && ago > 0 && text[0] != '+' {
		return Moment{Ago: ago}, nil
	}
	if at, err := ParseTime(text); err == nil {
		return Moment{Time: at}, nil
	}
	if at, err := time.Parse(time.DateOnly, text); err == nil && at.After(time.Time{}) {
		return Moment{Time: at}, nil
	}
	// The tokens of Pemba and SpiceDB are base64 of a small first byte, hence the capital.
	if len(text) >= 12 && text[0] >= 'A' && text[0] <= 'Z' && !strings.ContainsAny(text, " :,") {
		return Moment{Token: text}, nil
	}
	return Moment{}, errors.New("expected a revision number (4711), a ZedToken, " + TimeForms)
}

var timeSpellings = strings.NewReplacer(" +0000 UTC", "Z", " UTC", "Z", " Z", "Z", " +", "+", " -", "-", " ", "T")

// ParseTime parses an RFC 3339 timestamp. The seconds are optional, and a space may replace the T.
// The zone may be written as in logs and databases: " UTC", " +0100" or "+01".
func ParseTime(text string) (time.Time, error) {
	stamp := timeSpellings.Replace(strings.ToUpper(text))
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05Z07"} {
		if at, err := time.Parse(layout, stamp); err == nil && at.After(time.Time{}) && at.UTC().Year() <= 9999 {
			return at, nil
		}
	}
	return time.Time{}, errors.New("expected a time with its zone, such as 2030-01-31T12:00:00Z")
}

var errDuration = errors.New("expected a duration such as 500ms, 90s, 1h30m or 30d")

// ParseDuration is time.ParseDuration, but the text may start with a whole number of 24-hour days.
func ParseDuration(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	count, rest, ok := strings.Cut(text, "d")
	n, err := strconv.ParseUint(count, 10, 16)
	if !ok || err != nil || strings.ContainsAny(rest, "+-") {
		return 0, errDuration
	}
	days := time.Duration(n) * 24 * time.Hour
	d, err := time.ParseDuration(cmp.Or(rest, "0"))
	if err != nil || d > math.MaxInt64-days {
		return 0, errDuration
	}
	return days + d, nil
}

// At returns the time of the moment; ok is false if it names a revision instead.
func (m Moment) At(now time.Time) (at time.Time, ok bool) {
	if m.Ago > 0 {
		return now.Add(-m.Ago), true
	}
	return m.Time, !m.Time.IsZero()
}

// Format prints a time with the precision of revisions, in a form that Parse accepts.
func Format(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

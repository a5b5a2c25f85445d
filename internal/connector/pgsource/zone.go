package pgsource

import (
	"context"
	"regexp"
	"strconv"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// A source evaluates its rules in one time zone, which its first follower records. Neither a new
// default of the database nor another connection can then change what a rule gives.

// pinZone gives the transaction the recorded time zone. Without one, it adopts the connection's.
func (in *installer) pinZone(ctx context.Context) error {
	return in.tx.QueryRow(ctx, "SELECT set_config('TimeZone', coalesce(nullif($1, ''), current_setting('TimeZone')), true)", in.Zone).Scan(&in.Zone)
}

// recordZone stores the zone that pinZone has adopted.
func (in *installer) recordZone(ctx context.Context) error {
	if err := in.lockBinding(ctx); err != nil {
		return err
	}
	return in.store(ctx)
}

// zoneSetting returns a statement for the end of a transaction's prelude, or "" if no zone is recorded.
func (s *Source) zoneSetting() string {
	if s.Zone == "" {
		return ""
	}
	return "; SET LOCAL TimeZone = " + literal(s.Zone)
}

// jsonTime matches a timestamptz in JSON. Outside UTC, that may not be RFC 3339: the end of 9999
// can fall in the year 10000, the start of the year 1 in 1 BC, and old offsets have seconds.
var jsonTime = regexp.MustCompile(`^(\d{4,5})(-\d\d-\d\dT[\d:.]+)([-+])(\d\d):(\d\d)(?::(\d\d))?( BC)?$`)

// normalizeTimes respells those times of a context that are unreadable only because of the zone.
func (s *Source) normalizeTimes(r engine.Relationship) {
	if r.Trait == nil {
		return
	}
	for name, value := range r.Trait.Context {
		if t := s.parameterType(r.Trait.Caveat, name); t != nil {
			r.Trait.Context[name] = withReadableTimes(t, value)
		}
	}
}

// withReadableTimes changes lists and maps in place.
func withReadableTimes(t *schema.ParamType, value any) any {
	switch value := value.(type) {
	case string:
		if t.Name == "timestamp" {
			return readableTime(value)
		}
	case []any:
		if t.Name == "list" {
			for i, item := range value {
				value[i] = withReadableTimes(t.Arg, item)
			}
		}
	case map[string]any:
		if t.Name == "map" {
			for k, item := range value {
				value[k] = withReadableTimes(t.Arg, item)
			}
		}
	}
	return value
}

// readableTime returns a jsonTime in UTC, unless it is already RFC 3339. Any other text is left to the validation.
func readableTime(text string) string {
	if _, err := time.Parse(time.RFC3339, text); err == nil {
		return text
	}
	m := jsonTime.FindStringSubmatch(text)
	if m == nil {
		return text
	}
	number := func(group int) int {
		n, _ := strconv.Atoi(m[group]) // digits, or absent
		return n
	}
	year := number(1)
	if m[7] != "" {
		year = 1 - year
	}
	const standIn = 2000 // Go parses only years of four digits
	local, err := time.Parse(time.RFC3339, strconv.Itoa(standIn)+m[2]+"Z")
	if err != nil {
		return text
	}
	moved := local.AddDate(year-standIn, 0, 0)
	if moved.Day() != local.Day() { // that year has no 29 February
		return text
	}
	offset := time.Duration(number(4)*3600+number(5)*60+number(6)) * time.Second
	if m[3] == "-" {
		offset = -offset
	}
	return moved.Add(-offset).Format(time.RFC3339Nano)
}

package pgsource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
)

// A conversion between timestamptz and timestamp or date uses the session's time zone, and so can
// shift an expiration by hours without any error. Setup refuses a new rule whose column expires has one.
// If the source's zone (zone.go) is not UTC, rounds refuse a rule that has gained one, and resume
// refuses a migration that may introduce one.

// localZone selects the session's time zone, or an empty text if it equals UTC.
const localZone = `CASE WHEN extract(timezone FROM timestamptz '2030-01-01Z') = 0 AND extract(timezone FROM timestamptz '2030-07-01Z') = 0
	THEN '' ELSE current_setting('TimeZone') END`

const zoneAdvice = "use a timestamptz column without a cast or AT TIME ZONE; for a timestamp column, name the zone of its values, " +
	"as in (YOUR_TIME) AT TIME ZONE 'UTC', and for a date or a text without an offset, as in (YOUR_TIME)::timestamp AT TIME ZONE 'UTC'; " +
	"for a text with an offset, use to_timestamp with a format that ends in TZH:TZM"

func errZone(zone string) error { return errors.New(zoneFault(zone, zoneAdvice)) }

func zoneFault(zone, advice string) string {
	return fmt.Sprintf("a conversion in expires assumes the database's time zone, %s; %s", zone, advice)
}

// zonedCasts are the oids of the functions that convert to and from timestamptz.
var zonedCasts = []int{
	1174, // timestamptz(date)
	1176, // timestamptz(date, time)
	1178, // date(timestamptz)
	2027, // timestamp(timestamptz)
	2028, // timestamptz(timestamp)
	3462, // make_timestamptz without a zone
}

// toTimestamp is the oid of to_timestamp(text, format). It uses the session's time zone unless
// the format ends with an offset.
const toTimestamp = 1778

var formatWithOffset = regexp.MustCompile(`(?i)(TZ[HM]?|OF)'`)

// expiration describes how a rule computes its column expires.
type expiration struct {
	Zoned  bool         `json:"zoned,omitempty"`  // it depends on the session's time zone
	Inputs []typedInput `json:"inputs,omitempty"` // for resume; none in UTC, where their types cannot shift it
}

// typedInput is a column of a table, with its type family.
type typedInput struct {
	Table  string `json:"table"`
	Column string `json:"column"`
	Type   string `json:"type"`
}

// traceExpiration also returns the value of localZone.
func (in *installer) traceExpiration(ctx context.Context, r *rule) (e expiration, zone string, _ error) {
	if r.Columns["expires"] == "" {
		return e, "", nil
	}
	t := &tracer{}
	if err := in.trace(ctx, t, r, "expires"); err != nil {
		return e, "", err
	}
	e.Zoned = t.zoned
	err := in.tx.QueryRow(ctx, "SELECT "+localZone).Scan(&zone)
	if err == nil && zone != "" {
		e.Inputs, err = in.inputs(ctx, t)
	}
	return e, zone, err
}

// checkExpires refuses a new or changed rule whose column expires depends on the time zone, and any
// rule that would block rounds. It applies the check of a context, which finds more than traceExpiration.
func (in *installer) checkExpires(ctx context.Context, r *rule) error {
	if r.Columns["expires"] == "" {
		return nil
	}
	var zone string
	if err := in.tx.QueryRow(ctx, "SELECT "+localZone).Scan(&zone); err != nil {
		return err
	}
	blocks := r.Expiration.Zoned && zone != ""
	if in.isSetUp(r) && !blocks {
		return nil
	}
	zone = cmp.Or(zone, "UTC")
	if r.Expiration.Zoned {
		return errZone(zone)
	}
	t := &tracer{}
	if err := in.trace(ctx, t, r, "expires"); err != nil {
		return err
	}
	zoned, err := in.zonedCalls(ctx, t)
	if err != nil || (!t.zoned && len(zoned) == 0) {
		return err
	}
	columns, err := in.quotedInputs(ctx, t)
	if err != nil {
		return err
	}
	return errors.New(zoneFault(zone, cmp.Or(calculationAdvice(t, columns, zoned), zoneAdvice)))
}

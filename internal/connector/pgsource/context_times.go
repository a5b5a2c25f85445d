package pgsource

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/pemba-authz/pemba/schema"
)

// A caveat reads a time only in RFC 3339, and a duration only as in "90s". Of PostgreSQL's own
// spellings, that leaves a timestamptz in JSON. Any other makes every row bad, and a conversion
// in the connection's time zone shifts a deadline without any error.
//
// Setup refuses both, and records that the rule has passed. If a migration then introduces either,
// its rows with a context are bad. A rule that an earlier release accepted only causes a warning, until it changes.

// The oids of functions.
const (
	addInterval      = 1189 // timestamptz + interval
	subtractInterval = 1190
	addToInterval    = 2549 // interval + timestamptz
	intervalTimesN   = 1618 // interval * number
	nTimesInterval   = 1624
	dateToZoned      = 1174 // the cast of a date to timestamptz
	formatZoned      = 1770 // to_char(timestamptz, format)
	formatTimestamp  = 2049 // to_char(timestamp, format)
	firstUserOID     = 16384
)

var (
	rfc3339Format = regexp.MustCompile(`(?i)^YYYY-MM-DD"T"(HH24:MI|\d\d:\d\d):(SS|\d\d)(\.(MS|US|FF\d))?("?Z"?|TZH:TZM|"?[-+]\d\d:\d\d"?)$`)
	zoneFormat    = regexp.MustCompile(`(?i)TZ|OF|HH`) // a day may begin at 01:00

	// The literals with which an author completes a time.
	offsetLiteral    = regexp.MustCompile(`^(T[\d:.]+)?(Z|[-+]\d\d:\d\d)$`)
	separatorLiteral = regexp.MustCompile(`^T($|\d)|"T"`)
)

// zonedFunctions selects those built-in functions in $1 that use the connection's time zone. The
// excluded ones take a zone as an argument, except to_timestamp, which the tracer judges by its format.
const zonedFunctions = `SELECT oid::bigint, proname::text FROM pg_proc WHERE oid = ANY ($1::bigint[]::oid[]) AND provolatile = 's'
	AND pronamespace = 'pg_catalog'::regnamespace AND 'timestamptz'::regtype = ANY (proargtypes::oid[] || prorettype)
	AND (proname, pronargs) NOT IN (('date_trunc', 3), ('make_timestamptz', 7), ('to_timestamp', 2))`

// timeTypes selects the time types among those in $1, also inside domains, arrays, ranges and rows.
const timeTypes = `WITH RECURSIVE parts (id) AS (SELECT unnest($1::bigint[])::oid
	UNION SELECT part FROM parts JOIN pg_type t ON t.oid = id, LATERAL (VALUES (typbasetype), (typelem)
		UNION ALL SELECT rngsubtype FROM pg_range WHERE rngtypid = id
		UNION ALL SELECT atttypid FROM pg_attribute WHERE attrelid = typrelid AND attnum > 0) p (part))
	SELECT ARRAY(SELECT typname::text FROM parts JOIN pg_type t ON t.oid = id
		WHERE id = ANY ('{timestamptz,timestamp,date,interval}'::regtype[]::oid[]) ORDER BY 1)`

// checkContext refuses a new rule whose context has a faulty time.
func (in *installer) checkContext(ctx context.Context, r *rule) error {
	fault, err := in.findContextFault(ctx, r)
	r.ContextChecked = r.Columns["context"] != "" && fault == ""
	if err != nil || fault == "" {
		return err
	}
	if !r.written.accepted {
		return errors.New(fault)
	}
	in.warn(r.written.place, "%s; setup accepts this only in an unchanged rule of an earlier release", fault)
	return nil
}

// findContextFaults sets the contextFault and the tolerated faults of loaded rules. They hold for as long as their fingerprints do.
func (s *Source) findContextFaults(ctx context.Context) error {
	return s.watched(ctx, "PostgreSQL", func(ctx context.Context) error {
		return s.db.Read(ctx, func(tx pgx.Tx) (err error) {
			in := &installer{Source: s, tx: tx}
			for _, r := range s.Rules {
				r.contextFault, err = in.findContextFault(ctx, r)
				if err == nil {
					r.tolerated, err = in.findToleratedFaults(ctx, r)
				}
				if err != nil && !errors.Is(err, pgx.ErrNoRows) { // a migration may have dropped the view
					return err
				}
			}
			return nil
		})
	})
}

// findContextFault returns what is wrong with the times in a rule's context and what to write instead, or "".
func (in *installer) findContextFault(ctx context.Context, r *rule) (string, error) {
	if r.Columns["context"] == "" {
		return "", nil
	}
	t := &tracer{followsRows: true}
	if err := in.trace(ctx, t, r, "context"); err != nil {
		return "", err
	}
	zoned, err := in.zonedCalls(ctx, t)
	if err != nil {
		return "", err
	}
	misspelled, err := in.misspelledTypes(ctx, t, r)
	if err != nil {
		return "", err
	}
	var fault string
	switch {
	case t.zoned || len(zoned) > 0:
		fault = "a value in context depends on the connection's time zone"
	case len(misspelled) > 0:
		fault = "context spells a value of type " + misspelled[0] + " in a way that a caveat or condition cannot read as a time or duration"
	default:
		return "", nil
	}
	advice, err := in.contextAdvice(ctx, t, zoned, misspelled)
	return fault + ": " + advice, err
}

// zonedCalls returns the functions in traced expressions whose result depends on the time zone.
func (in *installer) zonedCalls(ctx context.Context, t *tracer) (zoned []int, _ error) {
	calls := map[int][]*node{}
	var oids []int
	for x := range t.seen {
		if oid := cmp.Or(x.number("funcid"), x.number("opfuncid")); oid != 0 && !formatsDate(x) {
			calls[oid] = append(calls[oid], x)
			oids = append(oids, oid)
		}
		if x.String() == "COERCEVIAIO" && x.resultType() == pgtype.TimestamptzOID { // the text may lack an offset
			t.zoned = true
		}
	}
	functions, err := collect[struct {
		OID  int
		Name string
	}](ctx, in.tx, zonedFunctions, oids)
	for _, f := range functions {
		if slices.ContainsFunc(calls[f.OID], func(x *node) bool { return !ignoresZone(f.OID, f.Name, x.field("args")) }) {
			zoned = append(zoned, f.OID)
		}
	}
	return zoned, err
}

// formatsDate reports whether x is to_char of a date, whose conversions to the zone and back cancel out.
func formatsDate(x *node) bool {
	args := x.field("args")
	format := args.item(2).constantText()
	return x.number("funcid") == formatZoned && args.item(1).number("funcid") == dateToZoned && format != "" && !zoneFormat.MatchString(format)
}

// hasFixedLength reports whether an interval is a constant without days and months, or a multiple of one.
func hasFixedLength(x *node) bool {
	switch x.number("opfuncid") {
	case intervalTimesN:
		return hasFixedLength(x.field("args").item(1))
	case nTimesInterval:
		return hasFixedLength(x.field("args").item(2))
	}
	interval := x.constantBytes() // microseconds, days, months
	return len(interval) == 16 && bytes.Equal(interval[8:], make([]byte, 8))
}

// ignoresZone reports whether constant arguments make a call independent of the time zone.
func ignoresZone(oid int, name string, args *node) bool {
	switch {
	case name == "extract" || name == "date_part":
		return strings.EqualFold(args.item(1).constantText(), "epoch")
	case name == "date_trunc":
		return slices.Contains([]string{"second", "milliseconds", "minute"}, strings.ToLower(args.item(1).constantText()))
	case oid == addInterval || oid == subtractInterval:
		return hasFixedLength(args.item(2))
	case oid == addToInterval:
		return hasFixedLength(args.item(1))
	}
	return args.item(1).field("constisnull").String() == "true"
}

// misspelledTypes returns the time types that traced expressions turn into unreadable text or JSON.
func (in *installer) misspelledTypes(ctx context.Context, t *tracer, r *rule) ([]string, error) {
	setsTimestamp := in.setsParameter(t, r, "timestamp")
	setsTime := setsTimestamp || in.setsParameter(t, r, "duration")
	anySpelling := !setsTime && in.setsParameter(t, r, "")
	var asText, asJSON []int
	for _, x := range t.rowFields {
		asJSON = append(asJSON, x.valueType())
	}
	for x := range t.seen {
		if x.number("funcid") >= firstUserOID {
			continue // its author has chosen the spelling
		}
		if x.number("funcid") == formatTimestamp || formatsDate(x) {
			format := x.field("args").item(2).constantText()
			if rfc3339Format.MatchString(format) || !setsTimestamp {
				continue
			}
		}
		for _, arg := range x.arguments() {
			switch x.valueType() {
			case pgtype.TextOID, pgtype.VarcharOID, pgtype.BPCharOID:
				asText = append(asText, arg.valueType())
			case pgtype.JSONOID, pgtype.JSONBOID, pgtype.RecordOID:
				asJSON = append(asJSON, arg.valueType())
			}
		}
	}
	var inText, inJSON []string
	if err := in.tx.QueryRow(ctx, timeTypes, asText).Scan(&inText); err != nil {
		return nil, err
	}
	err := in.tx.QueryRow(ctx, timeTypes, asJSON).Scan(&inJSON)
	inJSON = slices.DeleteFunc(inJSON, func(family string) bool { return family == "timestamptz" })
	if anySpelling { // but the text of a timestamptz is in the connection's zone
		return slices.DeleteFunc(inText, func(family string) bool { return family != "timestamptz" }), err
	}
	// A mistake in a time that the author has completed shows as bad rows.
	if t.hasLiteral(offsetLiteral) {
		inJSON = slices.DeleteFunc(inJSON, func(family string) bool { return family == "timestamp" })
		if t.hasLiteral(separatorLiteral) {
			inText = slices.DeleteFunc(inText, func(family string) bool { return family == "timestamp" || family == "date" })
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(append(inText, inJSON...)))), err
}

func (t *tracer) hasLiteral(pattern *regexp.Regexp) bool {
	for x := range t.seen {
		if pattern.MatchString(x.constantText()) {
			return true
		}
	}
	return false
}

// setsParameter reports whether a context names a parameter of a type, or a list or map of it.
// An empty type stands for any.
func (s *Source) setsParameter(t *tracer, r *rule, parameterType string) bool {
	names := map[string]bool{}
	for x := range t.seen {
		names[x.constantText()] = true
	}
	relation := s.relation(r.Gives)
	return relation != nil && slices.ContainsFunc(relation.Allowed, func(a *schema.Allowed) bool {
		return a.Caveat != nil && slices.ContainsFunc(a.Caveat.Params, func(p schema.Param) bool {
			return strings.Contains(p.Type.String(), parameterType) && (names[p.Name] || len(t.rowFields) > 0)
		})
	})
}

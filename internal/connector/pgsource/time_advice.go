package pgsource

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"
)

// Advice gets pasted, so it must not change a deadline. It names a column only where the rule uses
// that column's own value. Anything else is a placeholder, which PostgreSQL refuses.

// timeAdvice has the expression for a value of each type family.
var timeAdvice = map[string]string{
	"timestamptz": "%s, without a cast or AT TIME ZONE",
	"timestamp":   "%s AT TIME ZONE 'UTC', naming the zone of its values",
	"date":        "%s::timestamp AT TIME ZONE 'UTC', naming the zone of its values",
	"interval":    "extract(epoch FROM %s) || 's'",
}

const zonelessAdvice = "keep the calculation, but replace each timestamptz x in it by (x AT TIME ZONE 'UTC'), remove any cast to timestamptz, " +
	"and write (YOUR_CALCULATION)::timestamp AT TIME ZONE 'UTC', naming the zone in which your days begin"

var timeOIDs = []int{pgtype.TimestamptzOID, pgtype.TimestampOID, pgtype.DateOID, pgtype.IntervalOID}

// quotedInputs is inputs with the columns as a query must write them. A name may be a keyword.
func (in *installer) quotedInputs(ctx context.Context, t *tracer) ([]typedInput, error) {
	columns, err := in.inputs(ctx, t)
	for i := 0; i < len(columns) && err == nil; i++ {
		err = in.tx.QueryRow(ctx, "SELECT quote_ident($1)", columns[i].Column).Scan(&columns[i].Column)
	}
	return columns, err
}

// contextAdvice takes the results of zonedCalls and misspelledTypes.
func (in *installer) contextAdvice(ctx context.Context, t *tracer, zoned []int, misspelled []string) (string, error) {
	columns, err := in.quotedInputs(ctx, t)
	if err != nil {
		return "", err
	}
	if advice := calculationAdvice(t, columns, zoned); advice != "" {
		return advice, nil
	}
	if t.calculates() {
		columns = nil // a column alone would lose the calculation
	}
	return strings.Join(adviceFor(columns, misspelled), "; "), nil
}

func adviceFor(columns []typedInput, misspelled []string) (advice []string) {
	for _, c := range columns {
		if timeAdvice[c.Type] != "" {
			advice = append(advice, fmt.Sprintf("for the %s column %s, write "+timeAdvice[c.Type], c.Type, c.Column, c.Column))
		}
	}
	if len(advice) > 0 {
		return advice
	}
	if len(misspelled) == 0 {
		advice = append(advice, "pass text as it is, in RFC 3339 format with an offset")
		misspelled = []string{"timestamp"}
	}
	for _, family := range misspelled {
		operand := "x"
		if family == "timestamp" || family == "date" {
			operand = "(x)" // a cast and AT TIME ZONE bind more tightly than a sum
		}
		advice = append(advice, fmt.Sprintf("for each %s x, write "+timeAdvice[family], family, operand))
	}
	return advice
}

// calculationAdvice returns "" unless a time is calculated, and depends on the time zone.
func calculationAdvice(t *tracer, columns []typedInput, zoned []int) string {
	if !t.calculates() || (!t.zoned && len(zoned) == 0) {
		return ""
	}
	var sums []*node
	for x := range t.seen {
		if slices.Contains([]int{addInterval, subtractInterval, addToInterval}, x.number("opfuncid")) {
			sums = append(sums, x)
		}
	}
	if t.zoned || len(sums) != 1 || !slices.Equal(zoned, []int{sums[0].number("opfuncid")}) {
		return zonelessAdvice
	}
	sign := "+"
	if zoned[0] == subtractInterval {
		sign = "-"
	}
	operand := func(family string, oid int, placeholder string) string {
		for x := range t.seen {
			if x != sums[0] && x.valueType() == oid && x.String() != "VAR" {
				return placeholder
			}
		}
		candidates := slices.DeleteFunc(slices.Clone(columns), func(c typedInput) bool { return c.Type != family })
		if len(candidates) != 1 {
			return placeholder
		}
		return candidates[0].Column
	}
	return fmt.Sprintf("the length of a day depends on the zone, so for a timestamptz %s an interval, write (%s AT TIME ZONE 'UTC' %s %s) AT TIME ZONE 'UTC'",
		sign, operand("timestamptz", pgtype.TimestamptzOID, "(YOUR_TIME)"), sign, operand("interval", pgtype.IntervalOID, "(YOUR_INTERVAL)"))
}

// calculates reports whether an operator or a function returns a time. A cast or AT TIME ZONE is neither.
func (t *tracer) calculates() bool {
	for x := range t.seen {
		isCall := x.String() == "FUNCEXPR" && x.number("funcformat") == 0
		if (isCall || x.String() == "OPEXPR") && slices.Contains(timeOIDs, x.valueType()) {
			return true
		}
	}
	return false
}

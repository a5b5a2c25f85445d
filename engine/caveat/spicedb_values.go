package caveat

import (
	"math"
	"strconv"
	"time"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
)

// useSpiceDBRules adds the values that SpiceDB accepts and clusters before version 6 refuse.
func (p *paramType) useSpiceDBRules() {
	switch p.text {
	case "any":
		p.coerce = toAnyOrNull
	case "double":
		p.coerce = toUnboundedDouble
	case "timestamp":
		p.coerce = text("timestamp in RFC 3339", parseLenientTimestamp)
	}
}

// toUnboundedDouble also accepts text that names an infinity or overflows to one.
func toUnboundedDouble(v any) (ref.Val, *mismatch) {
	val, bad := toDouble(v)
	if bad == nil {
		return val, nil
	}
	s, _ := v.(string)
	switch s {
	case "Inf", "+Inf", "inf", "+inf":
		return types.Double(math.Inf(1)), nil
	case "-Inf", "-inf":
		return types.Double(math.Inf(-1)), nil
	}
	if _, ok := parseDecimal(s); ok {
		if f, _ := strconv.ParseFloat(s, 64); math.IsInf(f, 0) {
			return types.Double(f), nil
		}
	}
	return nil, bad
}

func parseLenientTimestamp(s string) (ref.Val, bool) {
	t, err := time.Parse(time.RFC3339, s)
	return types.Timestamp{Time: t.UTC()}, err == nil
}

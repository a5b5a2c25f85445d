package caveat

import (
	"encoding/base64"
	"fmt"
	"net/netip"
	"time"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"

	"github.com/pemba-authz/pemba/schema"
)

// paramType is the type of a parameter: its CEL type, and the conversion from JSON.
type paramType struct {
	text   string // as in a schema
	cel    *cel.Type
	coerce func(v any) (ref.Val, *mismatch)

	// item converts items of a collection, and old converts by the rules of
	// clusters before version 4. Each is nil if it does not differ from coerce.
	item, old func(v any) (ref.Val, *mismatch)

	before6 *paramType // the same type in clusters before version 6
}

// ofItem returns the conversion for an item of this type.
func (p *paramType) ofItem() func(v any) (ref.Val, *mismatch) {
	if p.item != nil {
		return p.item
	}
	return p.coerce
}

// mismatch says why a value cannot be converted to a type.
type mismatch struct {
	want string // the type, with its range or form if that is the problem
	got  string // the value, shortened
	path string // where in the parameter's value; "" for the value itself
}

// newParamType returns the paramType for a type of the schema language.
func (c Compiler) newParamType(t schema.ParamType) (*paramType, error) {
	if t.Name == "list" || t.Name == "map" {
		return c.newCollection(t)
	}
	if t.Arg != nil {
		return nil, fmt.Errorf("type %s takes no argument", t.Name)
	}
	p := &paramType{text: t.Name}
	switch t.Name {
	case "any":
		p.cel = cel.DynType
		p.coerce = toAny
		p.item = toAnyOrNull
	case "bool":
		p.cel = cel.BoolType
		p.coerce = toBool
	case "string":
		p.cel = cel.StringType
		p.coerce = toString
	case "int":
		p.cel = cel.IntType
		p.coerce = toInt
	case "uint":
		// not CEL's uint, which could not be compared with 42, only with 42u
		p.cel = cel.IntType
		p.coerce = toUint
	case "double":
		p.cel = cel.DoubleType
		p.coerce = toDouble
	case "bytes":
		p.cel = cel.BytesType
		p.coerce = text("bytes in padded base64", decodeBytes)
	case "duration":
		p.cel = cel.DurationType
		p.coerce = text(`duration such as "1h30m"`, parseDuration)
	case "timestamp":
		p.cel = cel.TimestampType
		p.coerce = text("timestamp in RFC 3339", parseTimestamp)
	case "ipaddress":
		p.cel = ipType()
		p.coerce = text("ipaddress", parseIP)
	default:
		return nil, fmt.Errorf("unknown type %q", t.Name)
	}
	if c.openFGA {
		p.before6 = p
		p.useOpenFGARules()
	} else {
		strict := *p
		p.before6 = &strict
		p.useSpiceDBRules()
	}
	return p, nil
}

// newCollection returns the paramType of list<T> or map<T>.
func (c Compiler) newCollection(t schema.ParamType) (*paramType, error) {
	if t.Arg == nil {
		return nil, fmt.Errorf("type %s takes exactly one argument, as in %s<string>", t.Name, t.Name)
	}
	item, err := c.newParamType(*t.Arg)
	if err != nil {
		return nil, err
	}
	p := collectionOf(t.Name, item)
	p.before6 = collectionOf(t.Name, item.before6)
	return p, nil
}

func collectionOf(kind string, item *paramType) *paramType {
	p := &paramType{text: kind + "<" + item.text + ">"}
	if kind == "list" {
		p.cel = cel.ListType(item.cel)
		p.coerce = toList(p.text, item.ofItem())
		p.old = toList(p.text, item.byOldRules())
	} else {
		p.cel = cel.MapType(cel.StringType, item.cel)
		p.coerce = toMap(p.text, item.ofItem())
		p.old = toMap(p.text, item.byOldRules())
	}
	return p
}

func toBool(v any) (ref.Val, *mismatch) {
	if b, ok := v.(bool); ok {
		return types.Bool(b), nil
	}
	return nil, &mismatch{want: "bool", got: describe(v)}
}

func toString(v any) (ref.Val, *mismatch) {
	if s, ok := v.(string); ok {
		return types.String(s), nil
	}
	return nil, &mismatch{want: "string", got: describe(v)}
}

// text returns the conversion for types that are strings in JSON.
func text(want string, parse func(string) (ref.Val, bool)) func(any) (ref.Val, *mismatch) {
	return func(v any) (ref.Val, *mismatch) {
		if s, ok := v.(string); ok {
			if val, ok := parse(s); ok {
				return val, nil
			}
		}
		return nil, &mismatch{want: want, got: describe(v)}
	}
}

func decodeBytes(s string) (ref.Val, bool) {
	b, err := base64.StdEncoding.DecodeString(s)
	return types.Bytes(b), err == nil
}

func parseDuration(s string) (ref.Val, bool) {
	d, err := time.ParseDuration(s)
	return types.Duration{Duration: d}, err == nil
}

// parseTimestamp accepts the years of CEL, 0001 to 9999. It refuses an hour of one
// digit and a comma before the fraction, which time.Parse accepts and RFC 3339
// forbids.
func parseTimestamp(s string) (ref.Val, bool) {
	t, err := time.Parse(time.RFC3339, s)
	t = t.UTC()
	ok := err == nil && t.Year() >= 1 && t.Year() <= 9999 &&
		s[len("2006-01-02T15")] == ':' && s[len("2006-01-02T15:04:05")] != ','
	return types.Timestamp{Time: t}, ok
}

func parseIP(s string) (ref.Val, bool) {
	addr, err := netip.ParseAddr(s)
	return ipAddress{addr.Unmap()}, err == nil
}

func toList(want string, item func(any) (ref.Val, *mismatch)) func(any) (ref.Val, *mismatch) {
	return func(v any) (ref.Val, *mismatch) {
		items, ok := v.([]any)
		if !ok {
			return nil, &mismatch{want: want, got: describe(v)}
		}
		return coerceItems(items, item)
	}
}

func coerceItems(items []any, coerce func(any) (ref.Val, *mismatch)) (ref.Val, *mismatch) {
	vals := make([]ref.Val, len(items))
	for i, item := range items {
		val, bad := coerce(item)
		if bad != nil {
			bad.path = fmt.Sprintf("[%d]%s", i, bad.path)
			return nil, bad
		}
		vals[i] = val
	}
	return types.NewRefValList(types.DefaultTypeAdapter, vals), nil
}

func toMap(want string, item func(any) (ref.Val, *mismatch)) func(any) (ref.Val, *mismatch) {
	return func(v any) (ref.Val, *mismatch) {
		fields, ok := v.(map[string]any)
		if !ok {
			return nil, &mismatch{want: want, got: describe(v)}
		}
		return coerceFields(fields, item)
	}
}

// coerceFields converts the values of a map, and reports the first fault in the
// order of the keys.
func coerceFields(fields map[string]any, coerce func(any) (ref.Val, *mismatch)) (ref.Val, *mismatch) {
	vals := make(map[string]ref.Val, len(fields))
	var worst *mismatch
	worstKey := ""
	for key, field := range fields {
		val, bad := coerce(field)
		if bad != nil && (worst == nil || key < worstKey) {
			worst = bad
			worstKey = key
		}
		vals[key] = val
	}
	if worst != nil {
		worst.path = fmt.Sprintf("[%q]%s", worstKey, worst.path)
		return nil, worst
	}
	return newOrderedMap(vals), nil
}

// toAny accepts any JSON value but null. Numbers become doubles, as in the API's
// Struct, so that a context means the same wherever it comes from.
func toAny(v any) (ref.Val, *mismatch) {
	switch v := v.(type) {
	case bool:
		return types.Bool(v), nil
	case string:
		return types.String(v), nil
	case []any:
		return coerceItems(v, toAnyOrNull)
	case map[string]any:
		return coerceFields(v, toAnyOrNull)
	case nil:
		return nil, &mismatch{want: "any value but null", got: "null"}
	}
	if val, bad := toDouble(v); bad == nil {
		return val, nil
	}
	return nil, &mismatch{want: "any JSON value", got: describe(v)}
}

// toAnyOrNull is toAny for values inside others, where null is allowed.
func toAnyOrNull(v any) (ref.Val, *mismatch) {
	if v == nil {
		return types.NullValue, nil
	}
	return toAny(v)
}

// describe names a value for a message: its JSON type, and the value if it is
// short.
func describe(v any) string {
	switch v := v.(type) {
	case nil:
		return "null"
	case bool:
		return fmt.Sprintf("bool %t", v)
	case string:
		if len(v) > maxQuoted {
			return fmt.Sprintf("a string of %d bytes", len(v))
		}
		return fmt.Sprintf("string %q", v)
	case []any:
		return "a list"
	case map[string]any:
		return "a map"
	}
	if s, ok := numberText(v); ok {
		if len(s) > maxQuoted {
			return fmt.Sprintf("a number of %d digits", len(s))
		}
		return "number " + s
	}
	return fmt.Sprintf("the Go type %T, which is not a JSON value", v)
}

// maxQuoted is the longest value that a message shows, in bytes.
const maxQuoted = 60

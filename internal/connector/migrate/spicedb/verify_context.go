package spicedb

import (
	"encoding/base64"
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/schema"
)

const (
	contextsPerCheck = 4
	// longList is the length of a list that tests the cost limit. It fits into the 4,096
	// bytes that SpiceDB allows for the context of a request.
	longList = 200
)

// literal matches the simple strings and numbers in the body of a caveat.
var literal = regexp.MustCompile(`"[^"\\]*"|\b\d+(\.\d+)?\b`)

// sampleContexts makes up contexts for the caveats that have a missing parameter. To reach
// both answers, their values come from a stored context and from the caveats' literals.
func sampleContexts(s *schema.Schema, from *v1.Relationship, missing []string, seed uint64) []*structpb.Struct {
	contexts := make([]*structpb.Struct, contextsPerCheck)
	random := rand.New(rand.NewPCG(seed, 0))
	for i := range contexts {
		contexts[i] = &structpb.Struct{Fields: map[string]*structpb.Value{}}
	}
	for _, c := range s.Caveats() {
		if !slices.ContainsFunc(missing, func(name string) bool { return c.Param(name) != nil }) {
			continue
		}
		own := c.Name == from.GetOptionalCaveat().GetCaveatName()
		g := valueSource{Rand: random}
		stored := from.GetOptionalCaveat().GetContext()
		eachScalar(structpb.NewStructValue(stored), func(v *structpb.Value) { g.known = append(g.known, fmt.Sprint(v.AsInterface())) })
		for _, found := range literal.FindAllString(c.Program.Canonical(), -1) {
			g.known = append(g.known, strings.Trim(found, `"`))
		}
		slices.Sort(g.known) // a check that is repeated gets the same contexts
		for i, made := range contexts {
			for _, p := range c.Params {
				if (own && stored.GetFields()[p.Name] == nil) || (!own && made.Fields[p.Name] == nil && slices.Contains(missing, p.Name)) {
					made.Fields[p.Name] = g.value(p.Type, i == 0)
				}
			}
		}
	}
	return contexts
}

func eachScalar(v *structpb.Value, f func(*structpb.Value)) {
	switch v.GetKind().(type) {
	case *structpb.Value_StructValue:
		for _, item := range v.GetStructValue().GetFields() {
			eachScalar(item, f)
		}
	case *structpb.Value_ListValue:
		for _, item := range v.GetListValue().GetValues() {
			eachScalar(item, f)
		}
	default:
		f(v)
	}
}

// valueSource makes up values for parameters.
type valueSource struct {
	*rand.Rand
	known []string
}

// value returns a value near a known one. With long, a list has many items that match nothing.
func (g valueSource) value(t schema.ParamType, long bool) *structpb.Value {
	text := "x"
	if len(g.known) > 0 && g.IntN(4) > 0 {
		text = g.known[g.IntN(len(g.known))]
	}
	switch t.Name {
	case "list":
		items := []*structpb.Value{g.value(*t.Arg, false)}
		if long {
			items = slices.Repeat([]*structpb.Value{valueSource{Rand: g.Rand}.value(*t.Arg, false)}, longList)
		}
		return structpb.NewListValue(&structpb.ListValue{Values: items})
	case "map":
		return structpb.NewStructValue(&structpb.Struct{Fields: map[string]*structpb.Value{text: g.value(*t.Arg, false)}})
	case "bool":
		return structpb.NewBoolValue(g.IntN(2) == 0)
	case "int", "uint", "double":
		n, err := strconv.ParseFloat(text, 64)
		if err != nil || math.IsNaN(n) || math.Abs(n) > 1<<52 {
			n = 1
		}
		if t.Name != "double" {
			n = math.Trunc(n)
		}
		return structpb.NewNumberValue(n + float64(g.IntN(3)-1))
	case "timestamp":
		at, err := time.Parse(time.RFC3339, text)
		if err != nil {
			at = time.Unix(g.Int64N(1<<32), 0)
		}
		text = timeText(at.Add(time.Duration(g.IntN(3)-1) * time.Hour))
	case "duration":
		if _, err := time.ParseDuration(text); err != nil {
			text = "1h"
		}
	case "ipaddress":
		text, _, _ = strings.Cut(text, "/")
		if address, err := netip.ParseAddr(text); err != nil || address.Is4In6() || address.Zone() != "" {
			text = "192.0.2.1"
		}
	case "bytes":
		text = base64.StdEncoding.EncodeToString([]byte(text))
	}
	return structpb.NewStringValue(text)
}

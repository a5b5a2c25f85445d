package openfga

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/connector/migrate"
)

// contexts draws the contexts of sampled checks. Without them, neither side would evaluate
// a condition that needs values from the request.
type contexts struct {
	conditions map[string]*fga.Condition
	literals   map[string][]string // the strings, numbers and field names in each condition
}

var literal = regexp.MustCompile(`"[^"\\]*"|'[^'\\]*'|\b\d+|\.\w+`)

func newContexts(m *fga.AuthorizationModel) contexts {
	c := contexts{m.GetConditions(), map[string][]string{}}
	for name, condition := range c.conditions {
		for _, text := range literal.FindAllString(condition.GetExpression(), -1) {
			c.literals[name] = append(c.literals[name], strings.Trim(text, `"'.`))
		}
	}
	return c
}

// draw returns a value for every parameter of the model, nil if it has none. Where conditions
// share a name, that of the tuple decides the type.
func (c contexts) draw(own *fga.RelationshipCondition) *structpb.Struct {
	if len(c.conditions) == 0 {
		return nil
	}
	values := map[string]*structpb.Value{}
	stored := scalars(own.GetContext().AsMap())
	for _, name := range append(slices.Collect(maps.Keys(c.conditions)), own.GetName()) {
		for param, t := range c.conditions[name].GetParameters() {
			values[param] = drawValue(t, slices.Concat(c.literals[name], stored, []string{"1"}))
		}
	}
	return &structpb.Struct{Fields: values}
}

// scalars returns the short strings and the numbers in a stored value.
func scalars(value any) (found []string) {
	const longest = 256
	switch v := value.(type) {
	case map[string]any:
		return scalars(slices.Collect(maps.Values(v)))
	case []any:
		for _, item := range v {
			found = append(found, scalars(item)...)
		}
	case string, float64:
		if text := fmt.Sprint(v); len(text) <= longest {
			return []string{text}
		}
	}
	return found
}

// drawValue returns a value of a type. It is often derived from a hint, so that conditions
// come out both true and false.
func drawValue(t *fga.ConditionParamTypeRef, hints []string) *structpb.Value {
	hint := migrate.Pick(hints)
	switch t.GetTypeName() {
	case fga.ConditionParamTypeRef_TYPE_NAME_BOOL:
		return structpb.NewBoolValue(rand.IntN(2) == 0)
	case fga.ConditionParamTypeRef_TYPE_NAME_INT, fga.ConditionParamTypeRef_TYPE_NAME_UINT, fga.ConditionParamTypeRef_TYPE_NAME_DOUBLE:
		n, _ := strconv.ParseInt(hint, 10, 32) // 0 will do
		return structpb.NewNumberValue(float64(max(n+rand.Int64N(3)-1, 0)))
	case fga.ConditionParamTypeRef_TYPE_NAME_DURATION:
		hint = migrate.Pick([]string{"1s", "1h", "8760h"})
	case fga.ConditionParamTypeRef_TYPE_NAME_TIMESTAMP:
		hint = time.Now().Add(rand.N(7 * 24 * time.Hour)).UTC().Format(time.RFC3339)
	case fga.ConditionParamTypeRef_TYPE_NAME_IPADDRESS:
		hint, _, _ = strings.Cut(hint, "/")
		if _, err := netip.ParseAddr(hint); err != nil {
			hint = "192.0.2.1"
		}
	case fga.ConditionParamTypeRef_TYPE_NAME_LIST:
		return structpb.NewListValue(&structpb.ListValue{Values: []*structpb.Value{drawValue(t.GetGenericTypes()[0], hints)}})
	case fga.ConditionParamTypeRef_TYPE_NAME_MAP:
		const mostKeys = 8
		fields := map[string]*structpb.Value{}
		for _, name := range hints[:min(len(hints), mostKeys)] {
			fields[name] = drawValue(t.GetGenericTypes()[0], []string{migrate.Pick(hints)})
		}
		return structpb.NewStructValue(&structpb.Struct{Fields: fields})
	}
	return structpb.NewStringValue(hint)
}

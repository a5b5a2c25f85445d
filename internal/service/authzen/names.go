package authzen

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
)

// actionTable maps actions to permissions and back.
type actionTable struct {
	to   map[string]string
	from map[string][]string // sorted
	code objectid.Code
}

func newActionTable(configured map[string]string) actionTable {
	t := actionTable{configured, map[string][]string{}, objectid.Action}
	for _, name := range slices.Sorted(maps.Keys(configured)) {
		t.from[configured[name]] = append(t.from[configured[name]], name)
	}
	return t
}

// permission returns the permission that an action requires.
func (t actionTable) permission(name string) string {
	if p, ok := t.to[name]; ok {
		return p
	}
	return t.code.Encode(name)
}

// names returns the actions that require a permission.
func (t actionTable) names(permission string) []string {
	if names, ok := t.from[permission]; ok {
		return names
	}
	return []string{t.code.Decode(permission)}
}

// unknownNameError reports a name that no schema can define, because its syntax is
// invalid there.
type unknownNameError struct{ what, name string }

func (e *unknownNameError) Error() string {
	return fmt.Sprintf("there is no %s %.200q", e.what, e.name)
}

// toCheck converts an evaluation to a check.
func (z *API) toCheck(subject *entity, act *action, resource *entity, context map[string]any) (*v1.CheckBulkPermissionsRequestItem, error) {
	item, err := z.toBareCheck(subject, act, resource)
	if err != nil {
		return nil, err
	}
	item.Context, err = toCaveatContext(subject, act, resource, context)
	return item, err
}

// toBareCheck returns a check without a context.
func (z *API) toBareCheck(subject *entity, act *action, resource *entity) (*v1.CheckBulkPermissionsRequestItem, error) {
	missing := missingFields(
		field{"subject.type", subject != nil && subject.Type != ""}, field{"subject.id", subject != nil && subject.ID != ""},
		field{"action.name", act != nil && act.Name != ""},
		field{"resource.type", resource != nil && resource.Type != ""}, field{"resource.id", resource != nil && resource.ID != ""})
	if missing != nil {
		return nil, missing
	}
	item := &v1.CheckBulkPermissionsRequestItem{}
	var err error
	if item.Resource, err = z.toReference(resource); err != nil {
		return nil, err
	}
	object, err := z.toReference(subject)
	if err != nil {
		return nil, err
	}
	item.Subject = &v1.SubjectReference{Object: object}
	if item.Permission, err = z.toPermission(act); err != nil {
		return nil, err
	}
	return item, nil
}

type field struct {
	name  string
	given bool
}

// missingFields returns an error that lists the fields that are not given, or nil.
func missingFields(fields ...field) error {
	var names []string
	for _, f := range fields {
		if !f.given {
			names = append(names, f.name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return errors.New("missing: " + strings.Join(names, ", "))
}

func (z *API) toReference(e *entity) (*v1.ObjectReference, error) {
	if z.store != nil { // its model validates the names
		return &v1.ObjectReference{ObjectType: e.Type, ObjectId: e.ID}, nil
	}
	if engine.CheckTypeName(e.Type) != nil {
		return nil, &unknownNameError{"type", e.Type}
	}
	id := objectid.ID.Encode(e.ID)
	if err := engine.CheckObjectID(id); err != nil {
		return nil, fmt.Errorf("id of type %s: %w", e.Type, err)
	}
	return &v1.ObjectReference{ObjectType: e.Type, ObjectId: id}, nil
}

func (z *API) toPermission(a *action) (string, error) {
	name := z.actions.permission(a.Name)
	if z.store == nil && engine.CheckRelationName(name) != nil {
		return "", &unknownNameError{"action", a.Name}
	}
	return name, nil
}

// The parts of a request that make up a caveat context. A later one overrides an earlier one.
const (
	subjectPart = iota
	actionPart
	resourcePart
	contextPart
	partCount
)

var partPrefixes = [partCount]string{"subject_", "action_", "resource_", ""}

// partsOf returns the properties and the context. Each argument may be nil.
func partsOf(subject *entity, act *action, resource *entity, context map[string]any) (parts [partCount]map[string]any) {
	if subject != nil {
		parts[subjectPart] = subject.Properties
	}
	if act != nil {
		parts[actionPart] = act.Properties
	}
	if resource != nil {
		parts[resourcePart] = resource.Properties
	}
	parts[contextPart] = context
	return parts
}

// toCaveatContext builds the caveat context. The property x of the subject becomes
// subject_x, and so on for the action and the resource. The context of the request
// takes precedence.
func toCaveatContext(subject *entity, act *action, resource *entity, context map[string]any) (*structpb.Struct, error) {
	return mergeParts(partsOf(subject, act, resource, context))
}

func mergeParts(parts [partCount]map[string]any) (*structpb.Struct, error) {
	all := map[string]any{}
	for p, values := range parts {
		for name, value := range values {
			all[partPrefixes[p]+name] = value
		}
	}
	if len(all) == 0 {
		return nil, nil
	}
	return apiconv.StructOf(all)
}

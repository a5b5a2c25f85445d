package openfga

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// MaxReplaceFilters is the number of filters that a replacement may have.
const MaxReplaceFilters = 1000

// ToReplaceFilters converts the filters of ReplaceTuples. The store must have a model.
func (w *Writer) ToReplaceFilters(ctx context.Context, snap *replica.Snapshot, given []*pembav1.TupleFilter) (all []store.Filter, _ error) {
	v := w.at(snap)
	if len(given) == 0 || len(given) > MaxReplaceFilters {
		return nil, Invalid("the request has %d filters; specify 1 to %d", len(given), MaxReplaceFilters)
	}
	for i, f := range given {
		filters, err := v.replaceFilter(f)
		if err != nil {
			return nil, Invalid("filters[%d]: %v", i, err)
		}
		if err := v.checkDefined(ctx, filters[0]); err != nil {
			return nil, err
		}
		all = append(all, filters...)
	}
	return all, nil
}

// ToDeleteFilter converts the filter of DeleteTuples.
func (w *Writer) ToDeleteFilter(r *pembav1.DeleteTuplesRequest) (store.Filter, error) {
	return w.opened.Filter(r)
}

// Everywhere returns the filters that select an object as object, as user and in its usersets.
func (w *Writer) Everywhere(ctx context.Context, snap *replica.Snapshot, o engine.Object) ([]store.Filter, error) {
	if w.modelErr != nil {
		return nil, w.modelErr
	}
	return w.ToReplaceFilters(ctx, snap, []*pembav1.TupleFilter{{Everywhere: new(o.String())}})
}

// replaceFilter is stricter than the filter of Read, in which an empty part matches everything.
func (v *View) replaceFilter(f *pembav1.TupleFilter) ([]store.Filter, error) {
	for field, value := range f.ProtoReflect().Range {
		if value.String() == "" || strings.HasSuffix(value.String(), ":") {
			return nil, fmt.Errorf("%s is %.300q, but neither a field nor an id may be empty", field.Name(), value.String())
		}
	}
	if f.Everywhere != nil {
		return v.everywhere(f)
	}
	key := &fga.TupleKey{Object: f.GetObject(), Relation: f.GetRelation(), User: f.GetUser()}
	switch {
	case f.Object != nil && f.ObjectType != nil, f.User != nil && f.UserType != nil:
		return nil, errors.New("object_type replaces object, and user_type replaces user: specify only one of each pair")
	case strings.Contains(f.GetObjectType()+f.GetUserType(), ":"):
		return nil, errors.New("object_type and user_type take no id: use object or user")
	case key.Object+key.User+f.GetObjectType()+f.GetUserType() == "":
		return nil, errors.New("specify object, user, object_type, user_type or everywhere")
	case f.Object != nil:
		if _, err := fgamodel.ParseObject(key.Object); err != nil {
			return nil, err
		}
	case f.ObjectType != nil:
		key.Object = f.GetObjectType() + ":"
	}
	if f.UserType != nil {
		key.User = f.GetUserType() + ":"
	}
	filter, err := v.Filter(key)
	return []store.Filter{filter}, err
}

func (v *View) everywhere(f *pembav1.TupleFilter) ([]store.Filter, error) {
	if !proto.Equal(f, &pembav1.TupleFilter{Everywhere: f.Everywhere}) {
		return nil, errors.New("everywhere cannot be combined with other fields")
	}
	object, err := fgamodel.ParseObject(f.GetEverywhere())
	if err != nil {
		return nil, err
	}
	in := v.Space.namespace()
	storedType := string(v.prefix) + object.Type
	return []store.Filter{
		{Namespace: in, ResourceType: storedType, ResourceID: object.ID},
		{Namespace: in, Subject: &store.SubjectFilter{Type: storedType, ID: object.ID}},
	}, nil
}

// checkDefined refuses a misspelled filter, which would leave the tuples that it was meant to revoke.
// Every model counts, so that the tuples of an older one can be deleted.
func (v *View) checkDefined(ctx context.Context, f store.Filter) error {
	name := v.undefinedName(v.model.Schema, f)
	if name == "" {
		return nil
	}
	defined := false
	err := v.eachModel(ctx, "", func(_ string, m compiledModel) { defined = defined || v.undefinedName(m.Schema, f) == "" })
	if err != nil || defined {
		return err
	}
	if name == f.Relation {
		name = v.prefix.Plain(engine.Relationship{Relation: name}).Relation
		return Invalid("the relation '%s' of a filter takes no tuples in any model of the store: it is misspelled or computed", name)
	}
	return Invalid("a filter can match no tuple in any model of the store: check the name '%.300s'", v.prefix.Type(name))
}

// undefinedName returns a name of a filter that a shared model lacks, or "".
func (v *View) undefinedName(s *schema.Schema, f store.Filter) string {
	resourceType := v.sharedType(f.ResourceType)
	isFiltered := func(r *schema.Relation) bool {
		return r.Name == f.Relation && (resourceType == "" || resourceType == r.Type.Name)
	}
	switch user := f.Subject; {
	case resourceType != "" && s.Type(resourceType) == nil:
		return f.ResourceType
	case f.Relation != "" && !slices.ContainsFunc(s.Relations(), isFiltered):
		return f.Relation
	case user == nil:
	case s.Type(v.sharedType(user.Type)) == nil:
		return user.Type
	case user.Relation != nil && *user.Relation != "" && s.Relation(v.sharedType(user.Type), *user.Relation) == nil:
		return *user.Relation
	}
	return ""
}

package relationshipcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// shape is a kind of relationship that a schema or a model allows.
type shape struct{ resourceType, relation, subjectType, subjectRelation string }

// checkMatchable refuses a filter that can never match, such as user:bo for @user:bo, because
// its empty result would look like a confirmation. Call it after an empty result where
// possible: the history can hold relationships that the schema no longer allows.
// subjectPrefix is how the command marks a subject.
func checkMatchable(ctx context.Context, cl *cli.Client, storeID, at string, f *v1.RelationshipFilter, subjectPrefix string) error {
	if f == nil {
		return nil
	}
	var shapes []shape
	if storeID == "" {
		shapes = schemaShapes(ctx, cl, at)
	} else {
		shapes = modelShapes(ctx, cl, storeID)
	}
	allows := func(resourceType, relation, subjectType string) bool {
		return slices.ContainsFunc(shapes, func(s shape) bool {
			return (resourceType == "" || resourceType == s.resourceType) && (relation == "" || relation == s.relation) &&
				(subjectType == "" || subjectType == s.subjectType)
		})
	}
	named := func(name string, part func(shape) string) string {
		var names []string
		for _, s := range shapes {
			names = append(names, part(s))
		}
		if near := syntax.Nearest(name, names); near != "" && !slices.Contains(names, name) {
			return fmt.Sprintf("%q, did you mean %q?", name, near)
		}
		return fmt.Sprintf("%q", name)
	}
	const never = "the filter can never match: "
	typeName := f.ResourceType
	relation := f.OptionalRelation
	subjectType := f.OptionalSubjectFilter.GetSubjectType()
	switch {
	case len(shapes) == 0 || allows(typeName, relation, subjectType):
		return nil
	case allows(typeName, relation, "") && allows("", "", subjectType):
		return nil // a script that removes a subject from every type must not stop halfway
	case allows(typeName, relation, ""):
		return cli.Refusedf(never+"no relation that it selects allows subjects of type %s", named(subjectType, func(s shape) string { return s.subjectType }))
	case allows(typeName, "", ""):
		return cli.Refusedf(never+"no type that it selects stores a relation %s", named(relation, func(s shape) string { return s.relation }))
	case allows("", "", typeName):
		return cli.Refusedf(never+"type %q has no relations; to select it as the subject, use %s%s", typeName, subjectPrefix, strings.TrimSuffix(typeName+":"+f.OptionalResourceId, ":"))
	}
	return cli.Refusedf(never+"no type with relations is named %s", named(typeName, func(s shape) string { return s.resourceType }))
}

// checkPreconditions refuses a --must-not-match that would always pass.
func checkPreconditions(ctx context.Context, cl *cli.Client, conditions []*v1.Precondition) error {
	for _, p := range conditions {
		if p.Operation != v1.Precondition_OPERATION_MUST_NOT_MATCH {
			continue
		}
		if err := checkMatchable(ctx, cl, "", "", p.Filter, "@"); err != nil {
			return fmt.Errorf("--must-not-match: %w", err)
		}
	}
	return nil
}

// schemaShapes returns nil if the schema cannot be read, which must not fail the command.
func schemaShapes(ctx context.Context, cl *cli.Client, at string) (shapes []shape) {
	stored, err := cl.SchemaText(ctx, at)
	if err != nil {
		return nil
	}
	s, err := stored.Compile()
	if err != nil {
		return nil
	}
	for _, r := range s.Relations() {
		for _, a := range r.Allowed {
			shapes = append(shapes, shape{resourceType: r.Type.Name, relation: r.Name, subjectType: a.Type.Name})
		}
	}
	return shapes
}

// modelShapes is schemaShapes for a store, whose tuples can be written with any of its models.
func modelShapes(ctx context.Context, cl *cli.Client, storeID string) (shapes []shape) {
	req := &fga.ReadAuthorizationModelsRequest{StoreId: storeID, PageSize: wrapperspb.Int32(10)}
	for {
		page, err := cl.OpenFGA.ReadAuthorizationModels(ctx, req)
		if err != nil {
			return nil
		}
		for _, m := range page.GetAuthorizationModels() {
			for _, t := range m.GetTypeDefinitions() {
				for name, r := range t.GetMetadata().GetRelations() {
					for _, user := range r.GetDirectlyRelatedUserTypes() {
						shapes = append(shapes, shape{t.GetType(), name, user.GetType(), user.GetRelation()})
					}
				}
			}
		}
		req.ContinuationToken = page.GetContinuationToken()
		if req.ContinuationToken == "" {
			return shapes
		}
	}
}

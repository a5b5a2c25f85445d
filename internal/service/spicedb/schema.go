package spicedb

import (
	"context"
	"errors"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/analysis/schemapart"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// schemaService is authzed.api.v1.SchemaService. schema_reflect.go converts its
// answers.
type schemaService struct {
	v1.UnimplementedSchemaServiceServer
	*API
	caveats schema.CaveatCompiler // compiles the caveats in other schemas
}

func newSchemaService(s *API) *schemaService {
	return &schemaService{API: s, caveats: caveat.New()}
}

// ReadSchema returns the newest schema in its canonical form.
func (s *schemaService) ReadSchema(ctx context.Context, _ *v1.ReadSchemaRequest) (*v1.ReadSchemaResponse, error) {
	snap, err := s.Replica.AnyClock().Snapshot(ctx, replica.Consistency{Mode: replica.Acknowledged})
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	current, err := snap.Schema()
	if err != nil {
		return nil, err
	}
	text, err := backend.VisibleSchema(ctx, current)
	if err != nil {
		return nil, err
	}
	return &v1.ReadSchemaResponse{SchemaText: text, ReadAt: apiconv.FromToken(snap.Token())}, nil
}

// WriteSchema replaces the schema, or a scoped key's part of it.
func (s *schemaService) WriteSchema(ctx context.Context, r *v1.WriteSchemaRequest) (*v1.WriteSchemaResponse, error) {
	result, err := s.Backend.WriteSchema(ctx, backend.SchemaWrite{Text: r.Schema})
	if faults, ok := errors.AsType[syntax.ErrorList](err); ok {
		err = &apiconv.SchemaTextError{Faults: faults, Text: r.Schema}
	}
	if err != nil {
		return nil, err
	}
	return &v1.WriteSchemaResponse{WrittenAt: apiconv.FromToken(result.Token)}, nil
}

// ReflectSchema describes the parts of the schema that the filters select.
func (s *schemaService) ReflectSchema(ctx context.Context, r *v1.ReflectSchemaRequest) (*v1.ReflectSchemaResponse, error) {
	filters, err := toSchemaFilters(r.OptionalFilters)
	if err != nil {
		return nil, err
	}
	a, err := s.NewReadView(ctx, r.Consistency, nil)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	resp := &v1.ReflectSchemaResponse{ReadAt: a.Token()}
	visible := schemapart.Visible(a.Engine.Schema, scope.Of(ctx).Type)
	for _, t := range a.Engine.Schema.Types() {
		if visible(t.Name) && filters.selectType(t.Name) {
			resp.Definitions = append(resp.Definitions, fromType(t, filters))
		}
	}
	for _, c := range a.Engine.Schema.Caveats() {
		if visible(c.Name) && filters.selectCaveat(c.Name) {
			resp.Caveats = append(resp.Caveats, fromCaveat(c))
		}
	}
	return resp, nil
}

// ComputablePermissions returns the permissions that can change when relationships
// of a relation change. Without a relation, it returns those that can change when a
// subject of the definition is added or removed.
func (s *schemaService) ComputablePermissions(ctx context.Context, r *v1.ComputablePermissionsRequest) (*v1.ComputablePermissionsResponse, error) {
	a, err := s.NewReadView(ctx, r.Consistency, nil)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	var users []*schema.Relation
	if r.RelationName == "" {
		if err := engine.CheckType(a.Engine.Schema, r.DefinitionName); err != nil {
			return nil, err
		}
		users = a.Engine.Schema.NeededByType(a.Engine.Schema.Type(r.DefinitionName))
	} else {
		relation, err := engine.Resolve(a.Engine.Schema, r.DefinitionName, r.RelationName)
		if err != nil {
			return nil, err
		}
		users = a.Engine.Schema.NeededBy(relation)
	}
	return &v1.ComputablePermissionsResponse{
		Permissions: fromRelationNames(scope.Of(ctx), users, r.OptionalDefinitionNameFilter), ReadAt: a.Token(),
	}, nil
}

// DependentRelations returns the relations and permissions that a permission
// depends on.
func (s *schemaService) DependentRelations(ctx context.Context, r *v1.DependentRelationsRequest) (*v1.DependentRelationsResponse, error) {
	a, err := s.NewReadView(ctx, r.Consistency, nil)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	permission, err := engine.Resolve(a.Engine.Schema, r.DefinitionName, r.PermissionName)
	if err != nil {
		return nil, err
	}
	if !permission.IsPermission() {
		return nil, notPermission(permission)
	}
	return &v1.DependentRelationsResponse{
		Relations: fromRelationNames(scope.Of(ctx), a.Engine.Schema.Needs(permission), ""), ReadAt: a.Token(),
	}, nil
}

// DiffSchema returns the differences between the stored schema and another one. The
// other schema may have faults that would prevent it from being written.
func (s *schemaService) DiffSchema(ctx context.Context, r *v1.DiffSchemaRequest) (*v1.DiffSchemaResponse, error) {
	other, err := schema.Compile(r.ComparisonSchema, schema.Options{Caveats: s.caveats, Lenient: true})
	if err != nil {
		return nil, err
	}
	a, err := s.NewReadView(ctx, r.Consistency, nil)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	resp := &v1.DiffSchemaResponse{ReadAt: a.Token()}
	sc := scope.Of(ctx)
	visible := schemapart.Visible(a.Engine.Schema, sc.Type)
	for _, c := range schema.Diff(a.Engine.Schema, other) {
		name := schemapart.Changed(c)
		omitted := c.Kind == schema.DefinitionRemoved || c.Kind == schema.CaveatRemoved
		if !visible(name) || (omitted && !sc.Writes(name, "")) { // a write would keep it
			continue
		}
		if d := fromChange(c); d != nil {
			resp.Diffs = append(resp.Diffs, d)
		}
	}
	return resp, nil
}

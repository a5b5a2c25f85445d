package authzen

import (
	"context"
	"errors"
	"io"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
)

// found is the answer to a search.
type found struct {
	Page    foundPage      `json:"page"`
	Context map[string]any `json:"context,omitempty"`
	Results []result       `json:"results"`
}

type foundPage struct {
	NextToken string `json:"next_token"` // "": this is the last page
	Count     int    `json:"count"`
}

// result is an entity, which has a type and an id, or an action, which has a name.
type result struct {
	Type string `json:"type,omitempty"`
	ID   string `json:"id,omitempty"`
	Name string `json:"name,omitempty"`
}

// collect reads results until the page is full. next returns a result and the cursor after it,
// or the zero value for one that it skips or notes in the page's context.
func collect(p searchPage, next func(*found) (result, *v1.Cursor, error)) (*found, error) {
	page := &found{Results: []result{}}
	after := p.cursor()
	for {
		one, cursor, err := next(page)
		switch {
		case errors.Is(err, io.EOF):
			return page.counted(), nil
		case err != nil:
			if isUnknownName(status.Convert(err)) {
				return page.counted(), nil
			}
			if len(page.Results) > 0 && isUnanswered(status.Code(err)) {
				page.Page.NextToken = p.next(after.GetToken()) // the next page reports the error
				return page.counted(), nil
			}
			return nil, err
		case one == result{}:
			continue
		case len(page.Results) == p.limit:
			page.Page.NextToken = p.next(after.GetToken())
			return page.counted(), nil
		}
		page.Results = append(page.Results, one)
		after = cursor
	}
}

// isUnanswered reports whether an error can be about a single result. The results
// before it are then still valid.
func isUnanswered(code codes.Code) bool {
	return code == codes.InvalidArgument || code == codes.FailedPrecondition || code == codes.ResourceExhausted
}

func (f *found) note(key string, value any) {
	if f.Context == nil {
		f.Context = map[string]any{}
	}
	f.Context[key] = value
}

// noteMissing tells the caller that a result was omitted for lack of these parameters.
func (f *found) noteMissing(parameters []string) {
	if len(parameters) == 0 {
		return
	}
	all, _ := f.Context[missingContext].([]string)
	all = append(all, parameters...)
	slices.Sort(all)
	f.note(missingContext, slices.Compact(all))
}

func (f *found) counted() *found {
	f.Page.Count = len(f.Results)
	return f
}

// searchError handles an invalid search. A search with a name that no schema can
// define has no results; other faults are errors.
func (z *API) searchError(ctx context.Context, err error) (any, error) {
	if _, ok := errors.AsType[*unknownNameError](err); ok {
		return (&found{Results: []result{}}).counted(), z.refuse(ctx, nil)
	}
	return nil, status.Error(codes.InvalidArgument, err.Error())
}

// searchResource finds the resources of a type on which a subject may do an action.
func (z *API) searchResource(ctx context.Context, r *authZENRequest) (any, error) {
	p, err := r.page()
	if err != nil {
		return nil, err
	}
	request, err := z.toLookupResources(r, p)
	if err != nil {
		return z.searchError(ctx, err)
	}
	ctx, cancel := context.WithCancel(headers.ExpectPage(ctx, p.limit)) // ends the stream when the page is full
	defer cancel()
	stream, err := z.permissions.LookupResources(ctx, request)
	if err != nil {
		return nil, err
	}
	return collect(p, func(page *found) (result, *v1.Cursor, error) {
		resp, err := stream.Recv()
		if err != nil || resp.Permissionship != v1.LookupPermissionship_LOOKUP_PERMISSIONSHIP_HAS_PERMISSION {
			page.noteMissing(resp.GetPartialCaveatInfo().GetMissingRequiredContext())
			return result{}, nil, err
		}
		return result{Type: r.Resource.Type, ID: z.ids.Decode(resp.ResourceObjectId)}, resp.AfterResultCursor, nil
	})
}

func (z *API) toLookupResources(r *authZENRequest, p searchPage) (*v1.LookupResourcesRequest, error) {
	err := missingFields(
		field{"subject.type", r.Subject != nil && r.Subject.Type != ""}, field{"subject.id", r.Subject != nil && r.Subject.ID != ""},
		field{"action.name", r.Action != nil && r.Action.Name != ""}, field{"resource.type", r.Resource != nil && r.Resource.Type != ""})
	if err != nil {
		return nil, err
	}
	if z.store == nil && engine.CheckTypeName(r.Resource.Type) != nil {
		return nil, &unknownNameError{"type", r.Resource.Type}
	}
	object, err := z.toReference(r.Subject)
	if err != nil {
		return nil, err
	}
	request := &v1.LookupResourcesRequest{
		ResourceObjectType: r.Resource.Type, Subject: &v1.SubjectReference{Object: object}, OptionalCursor: p.cursor(), Consistency: z.backend.DefaultConsistency(),
	}
	if request.Permission, err = z.toPermission(r.Action); err != nil {
		return nil, err
	}
	request.Context, err = toCaveatContext(r.Subject, r.Action, r.Resource, r.Context)
	return request, err
}

// searchSubject finds the subjects of a type that may do an action on a resource.
// If everyone may, the context of the answer says so, and lists the ids of the
// exceptions.
func (z *API) searchSubject(ctx context.Context, r *authZENRequest) (any, error) {
	p, err := r.page()
	if err != nil {
		return nil, err
	}
	request, err := z.toLookupSubjects(r, p)
	if err != nil {
		return z.searchError(ctx, err)
	}
	ctx, cancel := context.WithCancel(headers.ExpectPage(ctx, p.limit)) // ends the stream when the page is full
	defer cancel()
	stream, err := z.permissions.LookupSubjects(ctx, request)
	if err != nil {
		return nil, err
	}
	return collect(p, func(page *found) (result, *v1.Cursor, error) {
		resp, err := stream.Recv()
		if err != nil || resp.Subject.Permissionship != v1.LookupPermissionship_LOOKUP_PERMISSIONSHIP_HAS_PERMISSION {
			page.noteMissing(resp.GetSubject().GetPartialCaveatInfo().GetMissingRequiredContext())
			return result{}, nil, err
		}
		if resp.Subject.SubjectObjectId == engine.Wildcard {
			page.note("everyone", z.toEveryone(resp.ExcludedSubjects))
			return result{}, nil, nil
		}
		return result{Type: r.Subject.Type, ID: z.ids.Decode(resp.Subject.SubjectObjectId)}, resp.AfterResultCursor, nil
	})
}

// toEveryone returns the context that reports access for everyone, with its
// exceptions.
func (z *API) toEveryone(excluded []*v1.ResolvedSubject) map[string]any {
	ids := make([]string, len(excluded))
	for i, e := range excluded {
		ids[i] = z.ids.Decode(e.SubjectObjectId)
	}
	return map[string]any{"except": ids}
}

func (z *API) toLookupSubjects(r *authZENRequest, p searchPage) (*v1.LookupSubjectsRequest, error) {
	err := missingFields(
		field{"subject.type", r.Subject != nil && r.Subject.Type != ""}, field{"action.name", r.Action != nil && r.Action.Name != ""},
		field{"resource.type", r.Resource != nil && r.Resource.Type != ""}, field{"resource.id", r.Resource != nil && r.Resource.ID != ""})
	if err != nil {
		return nil, err
	}
	if z.store == nil && engine.CheckTypeName(r.Subject.Type) != nil {
		return nil, &unknownNameError{"type", r.Subject.Type}
	}
	request := &v1.LookupSubjectsRequest{SubjectObjectType: r.Subject.Type, OptionalCursor: p.cursor(), Consistency: z.backend.DefaultConsistency()}
	if request.Resource, err = z.toReference(r.Resource); err != nil {
		return nil, err
	}
	if request.Permission, err = z.toPermission(r.Action); err != nil {
		return nil, err
	}
	request.Context, err = toCaveatContext(r.Subject, r.Action, r.Resource, r.Context)
	return request, err
}

// searchAction finds the actions that a subject may do on a resource. Each page
// starts after the name of an action.
func (z *API) searchAction(ctx context.Context, r *authZENRequest) (any, error) {
	p, err := r.page()
	if err != nil {
		return nil, err
	}
	after, err := r.afterAction(p)
	if err != nil {
		return nil, err
	}
	if err := missingFields(
		field{"subject.type", r.Subject != nil && r.Subject.Type != ""}, field{"subject.id", r.Subject != nil && r.Subject.ID != ""},
		field{"resource.type", r.Resource != nil && r.Resource.Type != ""}, field{"resource.id", r.Resource != nil && r.Resource.ID != ""},
	); err != nil {
		return z.searchError(ctx, err)
	}
	actions, err := z.actionsOf(ctx, r.Resource.Type, after)
	if err != nil {
		return nil, err
	}
	asked := actions
	if len(asked) == 0 { // a type outside the key's scope must be refused whether or not it exists
		asked = []string{"any_action"}
	}
	var items []*v1.CheckBulkPermissionsRequestItem
	for _, name := range asked {
		item, err := z.toBareCheck(r.Subject, &action{Name: name}, r.Resource)
		if err != nil {
			return z.searchError(ctx, err)
		}
		items = append(items, item)
	}
	decisions, err := z.decideBatch(ctx, func(context.Context) ([]*v1.CheckBulkPermissionsRequestItem, error) {
		shared, err := toCaveatContext(r.Subject, nil, r.Resource, r.Context)
		if err != nil {
			return nil, status.Error(codes.InvalidArgument, err.Error())
		}
		for _, item := range items {
			item.Context = shared
		}
		return items, nil
	})
	if err != nil {
		return nil, err
	}
	page := &found{Results: []result{}}
	place := p.place
	for i, d := range decisions[:len(actions)] {
		if !d.Decision {
			missing, _ := d.Context[missingContext].([]string)
			page.noteMissing(missing)
			continue
		}
		if len(page.Results) == p.limit {
			page.Page.NextToken = p.next(place)
			break
		}
		page.Results = append(page.Results, result{Name: actions[i]})
		place = r.actionPlace(actions[i])
	}
	return page.counted(), nil
}

// actionsOf returns the sorted names of the actions of a type that come after a
// given name. It returns none for an unknown type.
func (z *API) actionsOf(ctx context.Context, typeName, after string) ([]string, error) {
	permissions, err := z.permissionsOf(ctx, typeName)
	var names []string
	for _, p := range permissions {
		names = append(names, z.actions.names(p)...)
	}
	slices.Sort(names)
	return slices.DeleteFunc(names, func(name string) bool { return name <= after }), err
}

// permissionsOf returns the permissions of a type, and also its relations if so configured.
func (z *API) permissionsOf(ctx context.Context, typeName string) ([]string, error) {
	if z.store != nil {
		return z.storeRelations(ctx, typeName)
	}
	newest, err := z.backend.NewestSchema(ctx)
	if err != nil {
		return nil, z.backend.Status(ctx, pathSearchAction, err)
	}
	var names []string
	if t := newest.Type(typeName); t != nil {
		for _, r := range t.Members {
			if r.IsPermission() || z.config.Relations {
				names = append(names, r.Name)
			}
		}
	}
	return names, nil
}

package spicedb

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
)

// LookupResources streams the resources on which the subject has the permission,
// sorted by id.
func (p *permissionsService) LookupResources(r *v1.LookupResourcesRequest, out grpc.ServerStreamingServer[v1.LookupResourcesResponse]) error {
	return p.lookUpResources(out.Context(), r, func(found engine.Resource, at *lookedUp) error {
		return out.Send(&v1.LookupResourcesResponse{
			LookedUpAt: at.token, ResourceObjectId: found.ID,
			Permissionship: apiconv.FromFoundState(found.State), PartialCaveatInfo: apiconv.FromMissing(found.Missing),
			AfterResultCursor: at.cursors.At(found.Place()),
		})
	})
}

// lookedUp holds the parts that all results of a lookup have in common.
type lookedUp struct {
	token   *v1.ZedToken
	cursors *apiconv.Cursors
}

// lookUpResources calls send for each resource on which the subject has the
// permission, sorted by id.
func (p *permissionsService) lookUpResources(ctx context.Context, r *v1.LookupResourcesRequest, send func(engine.Resource, *lookedUp) error) error {
	if err := apiconv.CheckLimit(r.OptionalLimit, p.Limits.PageLimit); err != nil {
		return err
	}
	subject, err := apiconv.ToSubject(r.Subject, "subject")
	if err != nil {
		return err
	}
	prefix, err := apiconv.IDPrefix(ctx)
	if err != nil {
		return err
	}
	a, cursors, after, err := p.ResumeLookup(ctx, apiconv.PrefixedRequest{PagedRequest: r, Prefix: prefix, Where: p.where}, r.Consistency, r.OptionalCursor, r.Context)
	if err != nil {
		return err
	}
	defer a.Close()
	done, err := p.Work(ctx, backend.LongWork)
	if err != nil {
		return err
	}
	defer done()
	if err := a.AddContextual(ctx, p.contextual); err != nil {
		return err
	}
	l := p.newSearch(a, r.OptionalLimit, func(slowest string) apiconv.CheckQuestion {
		return apiconv.CheckQuestion{Resource: engine.Object{Type: r.ResourceObjectType, ID: slowest}, Permission: r.Permission, Subject: subject}
	})
	l.where = p.where
	defer l.end(ctx)
	found, err := findIn(ctx, l, after, func(ctx context.Context) (*engine.ResourceCandidates, error) {
		if p.where != nil {
			return a.Engine.ResourceCandidatesWhere(ctx, r.ResourceObjectType, r.Permission, subject, *p.where)
		}
		return a.Engine.ResourceCandidates(ctx, r.ResourceObjectType, r.Permission, subject)
	})
	if err != nil {
		return err
	}
	ctx, end := l.checking(ctx)
	defer end()
	at := &lookedUp{a.Token(), cursors}
	for resource, err := range found.WithPrefixes(prefix.Stored()...).Results(ctx, &a.Engine, after) {
		if err != nil && r.WithDebug && p.Access.MayTrace(ctx) && backend.MayReveal(ctx, a.Engine.Schema, r.ResourceObjectType, r.Permission) == nil {
			err = p.withCycle(ctx, a, apiconv.CheckQuestion{Resource: engine.Object{Type: r.ResourceObjectType, ID: resource.ID}, Permission: r.Permission, Subject: subject}, err)
		}
		if err != nil {
			return err
		}
		if !prefix.Matches(resource.ID) { // it only looks encoded
			continue
		}
		if err := l.count(); err != nil {
			return err
		}
		if err := send(resource, at); err != nil {
			return err
		}
		if l.sent == int(r.OptionalLimit) {
			return nil
		}
	}
	return nil
}

// LookupSubjects streams the subjects that have the permission on the resource: the
// wildcard first, then by id.
func (p *permissionsService) LookupSubjects(r *v1.LookupSubjectsRequest, out grpc.ServerStreamingServer[v1.LookupSubjectsResponse]) error {
	return p.lookUpSubjects(out.Context(), r, func(found engine.SubjectResult, at *lookedUp) error {
		resp := apiconv.FromFoundSubject(found)
		resp.LookedUpAt = at.token
		resp.AfterResultCursor = at.cursors.At(found.Place())
		return out.Send(resp)
	})
}

// lookUpSubjects calls send for each subject that has the permission on the
// resource: the wildcard first, then by id.
func (p *permissionsService) lookUpSubjects(ctx context.Context, r *v1.LookupSubjectsRequest, send func(engine.SubjectResult, *lookedUp) error) error {
	if err := apiconv.CheckLimit(r.OptionalConcreteLimit, p.Limits.PageLimit); err != nil {
		return err
	}
	resource, err := apiconv.ToObject(r.Resource, "resource")
	if err != nil {
		return err
	}
	prefix, err := apiconv.IDPrefix(ctx)
	if err != nil {
		return err
	}
	a, cursors, after, err := p.ResumeLookup(ctx, apiconv.PrefixedRequest{PagedRequest: r, Prefix: prefix}, r.Consistency, r.OptionalCursor, r.Context)
	if err != nil {
		return err
	}
	defer a.Close()
	done, err := p.Work(ctx, backend.LongWork)
	if err != nil {
		return err
	}
	defer done()
	if err := a.AddContextual(ctx, p.contextual); err != nil {
		return err
	}
	l := p.newSearch(a, r.OptionalConcreteLimit, func(slowest string) apiconv.CheckQuestion {
		return apiconv.CheckQuestion{Resource: resource, Permission: r.Permission, Subject: engine.Subject{
			Object: engine.Object{Type: r.SubjectObjectType, ID: slowest}, Relation: r.OptionalSubjectRelation,
		}}
	})
	defer l.end(ctx)
	found, err := findIn(ctx, l, after, func(ctx context.Context) (*engine.SubjectCandidates, error) {
		return a.Engine.SubjectCandidates(ctx, resource, r.Permission, r.SubjectObjectType, r.OptionalSubjectRelation)
	})
	if err != nil {
		return err
	}
	ctx, end := l.checking(ctx)
	defer end()
	concrete := uint32(0)
	at := &lookedUp{a.Token(), cursors}
	for subject, err := range found.WithPrefixes(prefix.Stored()...).Results(ctx, &a.Engine, after) {
		if err != nil {
			return err
		}
		wildcard := subject.ID == engine.Wildcard
		if (wildcard && r.WildcardOption == v1.LookupSubjectsRequest_WILDCARD_OPTION_EXCLUDE_WILDCARDS) || !prefix.Matches(subject.ID) {
			continue
		}
		if err := l.count(); err != nil {
			return err
		}
		if err := send(subject, at); err != nil {
			return err
		}
		if wildcard {
			continue
		}
		concrete++
		if concrete == r.OptionalConcreteLimit {
			return nil
		}
	}
	return nil
}

package spicedb

import (
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// lookupService streams the results of lookups with many results in each message.
type lookupService struct {
	pembav1.UnimplementedLookupServiceServer
	permissions *permissionsService
}

// A message is sent when it has mostFound results, or when its first result has
// waited for longestWait.
const (
	mostFound   = 512
	longestWait = 20 * time.Millisecond
)

// LookupResources streams the resources on which the subject has the permission,
// sorted by id.
func (l *lookupService) LookupResources(r *v1.LookupResourcesRequest, out grpc.ServerStreamingServer[pembav1.LookupResourcesResponse]) error {
	m := gathered[engine.Resource]{send: func(found []engine.Resource, at *lookedUp) error {
		resp := &pembav1.LookupResourcesResponse{
			LookedUpAt: at.token, Resources: make([]*pembav1.FoundResource, len(found)),
			AfterResultCursor: at.cursors.At(found[len(found)-1].Place()),
		}
		all := make([]pembav1.FoundResource, len(found))
		for i := range found {
			one := &all[i]
			one.Id = found[i].ID
			one.Permissionship = apiconv.FromFoundState(found[i].State)
			one.PartialCaveatInfo = apiconv.FromMissing(found[i].Missing)
			resp.Resources[i] = one
		}
		return out.Send(resp)
	}}
	return m.end(l.permissions.lookUpResources(out.Context(), r, m.add))
}

// LookupSubjects streams the subjects that have the permission on the resource: the
// wildcard first, then by id.
func (l *lookupService) LookupSubjects(r *v1.LookupSubjectsRequest, out grpc.ServerStreamingServer[pembav1.LookupSubjectsResponse]) error {
	m := gathered[engine.SubjectResult]{send: func(found []engine.SubjectResult, at *lookedUp) error {
		return out.Send(&pembav1.LookupSubjectsResponse{
			LookedUpAt: at.token, Subjects: fromFoundSubjects(found), AfterResultCursor: at.cursors.At(found[len(found)-1].Place()),
		})
	}}
	return m.end(l.permissions.lookUpSubjects(out.Context(), r, m.add))
}

func fromFoundSubjects(found []engine.SubjectResult) []*pembav1.FoundSubject {
	if len(found) == 0 {
		return nil
	}
	all := make([]pembav1.FoundSubject, len(found))
	list := make([]*pembav1.FoundSubject, len(found))
	for i := range found {
		one := &all[i]
		one.Id = found[i].ID
		one.Permissionship = apiconv.FromFoundState(found[i].State)
		one.PartialCaveatInfo = apiconv.FromMissing(found[i].Missing)
		one.Excluded = fromFoundSubjects(found[i].Excluded)
		list[i] = one
	}
	return list
}

// gathered collects results to send them in one message.
type gathered[R any] struct {
	send  func([]R, *lookedUp) error
	found []R
	first time.Time
	at    *lookedUp
}

func (g *gathered[R]) add(found R, at *lookedUp) error {
	if len(g.found) == 0 {
		g.first = time.Now()
		g.at = at
	}
	g.found = append(g.found, found)
	if len(g.found) < mostFound && time.Since(g.first) < longestWait {
		return nil
	}
	return g.flush()
}

func (g *gathered[R]) flush() error {
	if len(g.found) == 0 {
		return nil
	}
	err := g.send(g.found, g.at)
	g.found = g.found[:0]
	return err
}

// end sends the remaining results. It does so even if the lookup failed, because
// the results before the error are valid.
func (g *gathered[R]) end(err error) error {
	if sent := g.flush(); err == nil {
		err = sent
	}
	return err
}

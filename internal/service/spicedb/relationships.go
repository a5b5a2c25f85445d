package spicedb

import (
	"context"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// filterOf converts the filter of a request, and checks it against the schema.
func filterOf(s *schema.Schema, f *v1.RelationshipFilter) (store.Filter, error) {
	out, err := apiconv.ToFilter(f)
	if err == nil {
		err = backend.CheckFilter(s, out)
	}
	return out, err
}

// pagedRead returns r as the cursors of a read of these filters identify it.
func pagedRead(r apiconv.PagedRequest, filters []store.Filter) apiconv.PagedRequest {
	if len(filters) > 1 {
		return apiconv.EncodedRequest{PagedRequest: r}
	}
	return r
}

// readSpellings visits the matches of the filters of apiconv.Spellings after a place, one filter
// after the other.
func readSpellings(ctx context.Context, a *backend.ReadView, filters []store.Filter, place string, each func(engine.Relationship) (bool, error)) error {
	_, fromID, _ := strings.Cut(place, ":")
	for len(filters) > 1 && place != "" && !strings.HasPrefix(fromID, filters[0].ResourceIDPrefix) {
		filters = filters[1:] // an earlier page has finished it
	}
	more := true
	for _, f := range filters {
		err := a.Relationships(ctx, f, place, func(r engine.Relationship) (_ bool, err error) {
			more, err = each(r)
			return more, err
		})
		if err != nil || !more {
			return err
		}
		place = ""
	}
	return nil
}

// ReadRelationships streams the relationships that a filter selects and that have
// not expired, in the order of the index that fits the filter.
func (p *permissionsService) ReadRelationships(r *v1.ReadRelationshipsRequest, out grpc.ServerStreamingServer[v1.ReadRelationshipsResponse]) error {
	if err := apiconv.CheckLimit(r.OptionalLimit, p.Limits.PageLimit); err != nil {
		return err
	}
	filter, err := apiconv.ToFilter(r.RelationshipFilter)
	if err != nil {
		return err
	}
	filters, err := apiconv.Spellings(out.Context(), filter)
	if err != nil {
		return err
	}
	a, cursors, place, err := p.ResumeReadView(out.Context(), pagedRead(r, filters), r.Consistency, r.OptionalCursor, nil)
	if err != nil {
		return err
	}
	defer a.Close()
	done, err := p.Work(out.Context(), backend.LongWork)
	if err != nil {
		return err
	}
	defer done()
	if err := backend.CheckFilter(a.Engine.Schema, filter); err != nil {
		return err
	}
	var sent uint32
	token := a.Token()
	return readSpellings(out.Context(), a, filters, place, func(found engine.Relationship) (bool, error) {
		relationship, err := apiconv.Writable(a.Engine.Schema, found)
		if err != nil {
			return false, err
		}
		sent++
		return sent != r.OptionalLimit, out.Send(&v1.ReadRelationshipsResponse{
			ReadAt: token, Relationship: relationship, AfterResultCursor: cursors.At(found.Key().String()),
		})
	})
}

// WriteRelationships writes all updates or none.
func (p *permissionsService) WriteRelationships(ctx context.Context, r *v1.WriteRelationshipsRequest) (*v1.WriteRelationshipsResponse, error) {
	most := p.Limits.Updates
	if len(r.Updates) > most && p.repeats.has(backend.CallerName(ctx), r) {
		most = len(r.Updates)
	}
	tx, err := p.ToTransaction(r, most)
	if err != nil {
		return nil, err
	}
	result, err := p.Propose(ctx, tx)
	if err != nil {
		return nil, err
	}
	apiconv.ReportDeleted(ctx, result.Deleted)
	return &v1.WriteRelationshipsResponse{WrittenAt: apiconv.FromToken(result.Token)}, nil
}

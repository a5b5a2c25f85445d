package pembaapi

import (
	"cmp"
	"context"
	"iter"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	"github.com/pemba-authz/pemba/internal/change/undo"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/attribution"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// changeService is pemba.v1.ChangeService.
type changeService struct {
	pembav1.UnimplementedChangeServiceServer
	*backend.Backend
	runner *largechange.Runner
}

const (
	defaultChanges = 50
	maxChanges     = 1_000   // revisions in a page, examples of a revision, ranges, and listed conflicts
	changesBytes   = 1 << 20 // a page, or the examples of a revision, end after this size
	changesWork    = 200_000 // a page ends after reading this many records and changes
)

// ListChanges implements pemba.v1.
func (s *changeService) ListChanges(ctx context.Context, req *pembav1.ListChangesRequest) (*pembav1.ListChangesResponse, error) {
	if err := checkListChanges(req); err != nil {
		return nil, err
	}
	resp := &pembav1.ListChangesResponse{StoreId: req.StoreId, Within: req.Within != nil}
	return resp, s.WithLatest(ctx, req.StoreId, func(v *backend.ReadView) error {
		filters, err := optionalFilter(ctx, v.Store, req.Filter)
		if err != nil {
			return err
		}
		floor, since, err := v.Snap.Retained()
		if err != nil {
			return err
		}
		resp.RetainedFrom = uint64(floor)
		resp.RetainedSince = apiconv.FromTime(since)
		subject := req.Filter.GetOptionalSubjectFilter()
		if req.StoreId == "" && req.SkipExamples == 0 && subject.GetOptionalSubjectId() != "" {
			o := engine.Object{Type: subject.SubjectType, ID: subject.OptionalSubjectId}
			if err := s.ReportRemainingStores(ctx, o, v.Snap.Revision()); err != nil {
				return err
			}
		}
		return s.list(ctx, v, req, filters, resp)
	})
}

// optionalFilter returns the spellings of a filter, or none for nil. It accepts names that the schema no longer has.
func optionalFilter(ctx context.Context, in *openfga.State, f *v1.RelationshipFilter) ([]store.Filter, error) {
	if f == nil {
		return nil, nil
	}
	filter, err := apiconv.ToFilter(f)
	if err == nil {
		filter, err = in.StoredFilter(filter)
	}
	if err != nil {
		return nil, err
	}
	return apiconv.Spellings(ctx, filter)
}

func checkListChanges(r *pembav1.ListChangesRequest) error {
	switch {
	case r.Limit > maxChanges:
		return apiconv.Invalid("limit is %d; the maximum is %d", r.Limit, maxChanges)
	case r.Examples > maxChanges:
		return apiconv.Invalid("examples is %d; the maximum is %d", r.Examples, maxChanges)
	case pembav1.ListChangesRequest_Kind_name[int32(r.Kind)] == "":
		return apiconv.Invalid("kind %d is unknown; omit it to list all changes", r.Kind)
	case r.Since != nil && !r.Since.IsValid(), r.Until != nil && !r.Until.IsValid():
		return apiconv.Invalid("since and until must be valid times in the years 1 to 9999")
	case r.ToRevision != 0 && r.FromRevision > r.ToRevision, r.Since != nil && r.Until != nil && r.Since.AsTime().After(r.Until.AsTime()):
		return apiconv.Invalid("the range ends before it starts; swap its bounds")
	}
	return nil
}

func (s *changeService) list(ctx context.Context, v *backend.ReadView, req *pembav1.ListChangesRequest, filters []store.Filter, resp *pembav1.ListChangesResponse) error {
	var work, size int
	if len(filters) == 0 {
		filters = []store.Filter{v.Store.Filter()}
	}
	selector := store.Select(filters...)
	from := cmp.Or(store.Revision(req.ToRevision), v.Snap.Revision())
	var tenant tenantRevisions
	var heads iter.Seq2[store.RecordHead, error]
	if req.Within == nil {
		heads = headsBack(ctx, v.Snap.Snapshot, from, filters)
	} else {
		var err error
		tenant, err = s.tenantRevisions(ctx, v, req, filters)
		if err != nil {
			return err
		}
		heads = headsOf(v.Snap.Snapshot, from, tenant.ascending())
	}
	for head, err := range heads {
		if err := cmp.Or(err, backend.Pause(ctx)); err != nil {
			return err
		}
		if uint64(head.Revision) < req.FromRevision || (req.Since != nil && head.Time.Before(req.Since.AsTime())) {
			break
		}
		work++
		if work > changesWork || size > changesBytes || len(resp.Changes) == cmp.Or(int(req.Limit), defaultChanges) {
			resp.NextRevision = uint64(head.Revision)
			break
		}
		if !listsHead(req, &head) {
			continue
		}
		r, err := v.Snap.OpenRecord(ctx, head.Revision, backend.Pause)
		if err != nil || r == nil { // nil: it has just left the retention
			return err
		}
		if req.Within == nil {
			work += r.Len
		} else {
			work += len(tenant[head.Revision])
			selector = tenant.selector(head.Revision, filters)
		}
		summary, err := s.summarize(ctx, v.Store, req, r, selector)
		if err := cmp.Or(r.Err(), err); err != nil {
			return err
		}
		if summary != nil {
			resp.Changes = append(resp.Changes, summary)
			size += proto.Size(summary)
		}
	}
	return nil
}

// headsBack is HeadsBack, but may omit revisions that changed no match of the filters.
func headsBack(ctx context.Context, snap *store.Snapshot, from store.Revision, filters []store.Filter) iter.Seq2[store.RecordHead, error] {
	revisions, ok, err := snap.RevisionsOf(ctx, filters)
	if err != nil {
		return func(yield func(store.RecordHead, error) bool) { yield(store.RecordHead{}, err) }
	}
	if !ok {
		return snap.HeadsBack(from)
	}
	return headsOf(snap, from, revisions)
}

// headsOf is HeadsBack for some revisions, which must be in ascending order.
func headsOf(snap *store.Snapshot, from store.Revision, revisions []store.Revision) iter.Seq2[store.RecordHead, error] {
	return func(yield func(store.RecordHead, error) bool) {
		for _, rev := range slices.Backward(revisions) {
			if rev > from {
				continue
			}
			head, retained, err := snap.RecordHead(rev)
			if (retained || err != nil) && !yield(head, err) {
				return
			}
		}
	}
}

func listsHead(req *pembav1.ListChangesRequest, h *store.RecordHead) bool {
	return (req.Actor == "" || req.Actor == h.Actor || req.Actor == attribution.FromMetadata(h.Metadata).OnBehalfOf) &&
		(req.Until == nil || !h.Time.After(req.Until.AsTime())) &&
		(req.Kind != pembav1.ListChangesRequest_KIND_SCHEMA || h.Schema || req.StoreId != "") &&
		(req.Kind == pembav1.ListChangesRequest_KIND_ALL || (req.Kind == pembav1.ListChangesRequest_KIND_EXPIRED) == h.Expiry)
}

func listsRecord(req *pembav1.ListChangesRequest, r *undo.Record, counts [store.Delete + 1]uint64) bool {
	has := func(op store.Op) bool { return counts[op] > 0 }
	switch req.Kind {
	case pembav1.ListChangesRequest_KIND_SCHEMA:
		if !r.Schema { // the head does not show a new model
			return false
		}
	case pembav1.ListChangesRequest_KIND_CREATED:
		return has(store.Create)
	case pembav1.ListChangesRequest_KIND_REPLACED:
		return has(store.Touch)
	case pembav1.ListChangesRequest_KIND_DELETED:
		return has(store.Delete)
	}
	return has(store.Create) || has(store.Touch) || has(store.Delete) || (req.Filter == nil && req.Within == nil && undo.Visible(r))
}

// summarize returns nil for a revision that the request does not list.
func (s *changeService) summarize(ctx context.Context, in *openfga.State, req *pembav1.ListChangesRequest, reader *store.RecordReader, selector store.Selector) (out *pembav1.RevisionChanges, err error) {
	counts := reader.Count(selector)
	reader.Schema = in.SchemaChanged(reader)
	r := undo.NewRecord(reader, in.Filter().Namespace)
	if !listsRecord(req, r, counts) {
		return nil, nil
	}
	out = &pembav1.RevisionChanges{
		Revision: uint64(r.Revision), WrittenAt: apiconv.FromToken(s.Replica.Token(r.Revision)), Time: apiconv.FromTime(r.Time),
		Actor: r.Actor, Documents: uint64(r.Documents), Schema: r.Schema, Expiry: r.Expiry, UndoRefusal: in.Reword(undo.Refusal(r)),
	}
	if in == nil && req.Within == nil {
		for _, n := range r.Count(store.AllTuples) {
			out.Tuples += n
		}
	}
	owner, err := s.OwnerOf(ctx, r.Changes(selector))
	if err != nil {
		return nil, err
	} else if owner != "" {
		out.UndoRefusal = "it changed relationships that " + owner
	}
	size := 0
	skip := req.SkipExamples
	for c := range r.Changes(selector) {
		if skip > 0 {
			skip--
			continue
		}
		if len(out.Examples) == int(req.Examples) || size >= changesBytes {
			break
		}
		u, err := exampleUpdate(in, store.Update{Op: c.Op, Relationship: c.Relationship})
		if err != nil {
			return nil, err
		}
		out.Examples = append(out.Examples, u)
		size += proto.Size(u)
	}
	out.Created = counts[store.Create]
	out.Replaced = counts[store.Touch]
	out.Deleted = counts[store.Delete]
	if len(r.Metadata) > 0 {
		out.Metadata, err = apiconv.FromMetadata(r.Metadata)
	}
	return out, err
}

func exampleUpdate(in *openfga.State, u store.Update) (*v1.RelationshipUpdate, error) {
	r, err := apiconv.FromRelationship(in.Plain(u.Relationship))
	return &v1.RelationshipUpdate{Relationship: r, Operation: [...]v1.RelationshipUpdate_Operation{
		store.Create: v1.RelationshipUpdate_OPERATION_CREATE,
		store.Touch:  v1.RelationshipUpdate_OPERATION_TOUCH,
		store.Delete: v1.RelationshipUpdate_OPERATION_DELETE,
	}[u.Op]}, err
}

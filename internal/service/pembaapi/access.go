package pembaapi

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/analysis/accessdiff"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// accessService is pemba.v1.AccessService.
type accessService struct {
	pembav1.UnimplementedAccessServiceServer
	*backend.Backend
	runner  *largechange.Runner
	caveats schema.CaveatCompiler
}

func newAccessService(b *backend.Backend, runner *largechange.Runner) *accessService {
	return &accessService{Backend: b, runner: runner, caveats: caveat.New()}
}

// CompareAccess streams the differences between two states, and then their summary.
func (s *accessService) CompareAccess(r *pembav1.CompareAccessRequest, stream pembav1.AccessService_CompareAccessServer) error {
	ctx := stream.Context()
	deadline := time.Now().Add(s.Limits.StreamTimeout / 4 * 3) // leaves time to send the summary
	c, err := toComparison(r)
	if err != nil {
		return err
	}
	listing := r.GetNoAccess() != nil || (r.GetRevision() != nil && r.AllDifferences)
	slot, err := s.EnterComparison(ctx, listing)
	if err != nil {
		return err
	}
	views, err := s.openViews(ctx, r)
	if err != nil {
		slot.Leave()
		return err
	}
	defer views.close() // last, because a response may refer to the graph of a snapshot
	defer slot.Leave()
	isReview := r.GetNoAccess() != nil && r.StoreId == "" && c.Subject.ID != ""
	if isReview && r.Cursor == "" {
		if err := s.ReportRemainingStores(ctx, c.Subject, views.before.Snap.Revision()); err != nil {
			return err
		}
	}
	return s.compare(ctx, c, r, views, deadline, func(m *pembav1.CompareAccessResponse) error {
		m.Within = r.Within != nil
		return s.SendComparison(ctx, slot, func() error { return stream.Send(m) })
	})
}

// compare has released the memory and the files of the comparison when it returns.
func (s *accessService) compare(ctx context.Context, c *accessdiff.Comparison, r *pembav1.CompareAccessRequest, views *accessViews, deadline time.Time, send func(*pembav1.CompareAccessResponse) error) error {
	c.Scratch = s.NewSpool(store.Delete).Scratch // like a delete, a preview may use the disk's reserve
	defer c.Close()
	defer views.closePlans()
	write, err := s.previewWrite(ctx, views.before, r.GetWrite())
	if err != nil {
		return s.reworded(ctx, views.before.Store, err)
	}
	done, err := s.Work(ctx, backend.LongWork)
	if err != nil {
		return err
	}
	defer done()
	if err := s.sides(ctx, c, r, write, views); err != nil {
		return s.reworded(ctx, views.before.Store, err)
	}
	if err := s.restrictToTenant(ctx, c, r, views); err != nil {
		return s.reworded(ctx, views.before.Store, err)
	}
	return s.reworded(ctx, views.before.Store, s.sendComparison(ctx, c, r, views, deadline, send))
}

// restrictToTenant applies the request's within, if it has one.
func (s *accessService) restrictToTenant(ctx context.Context, c *accessdiff.Comparison, r *pembav1.CompareAccessRequest, views *accessViews) error {
	if r.Within == nil {
		return nil
	}
	tenant, err := toTenant(r.StoreId, r.Within)
	if err != nil {
		return err
	}
	c.Within, err = s.runner.TenantObjects(ctx, views.before, views.after, tenant)
	return err
}

func (s *accessService) sendComparison(ctx context.Context, c *accessdiff.Comparison, r *pembav1.CompareAccessRequest, views *accessViews, deadline time.Time, deliver func(*pembav1.CompareAccessResponse) error) (err error) {
	before := views.before.Store
	after := cmp.Or(views.proposed, views.after.Store)
	send := deliver
	if before != nil {
		if err := restrictToStore(c, before, after); err != nil {
			return err
		}
		send = func(m *pembav1.CompareAccessResponse) error {
			if err := before.Recheck(ctx); err != nil {
				return err
			}
			m.StoreId = before.ID
			return deliver(m)
		}
	}
	if before == nil {
		if key := scope.Of(ctx); !key.AllTypes() {
			c.Visible = key.Type
		}
		if err := expandPatterns(c, nil, c.Before.Schema, c.After.Schema); err != nil {
			return err
		}
	}
	if err := c.Validate(); err != nil {
		return err
	}
	head := summaryHead(c, views)
	related, err := s.related(ctx, c, r, views)
	if err != nil {
		return err
	}
	listed := min(len(related), maxRelated)
	head.Coverage.Related = related[:listed]
	head.Coverage.MoreRelated = uint32(len(related) - listed)
	head.Coverage.OmittedModelIds, err = omittedModels(ctx, r, views.before)
	if err != nil {
		return err
	}
	if views.proposed != nil && r.Cursor == "" {
		if head.ModelPlan, err = before.Plan(ctx, views.before.Snap.Snapshot, after); err != nil {
			return err
		}
	}
	report := &accessReport{comparison: c, request: r, send: send, last: views.resume, before: before, after: after, head: head}
	report.addAuthors = func(d *pembav1.AccessDifference) error {
		return cmp.Or(addComparedAuthors(ctx, views.before, c.Before.Reader, d.ExplanationBefore.GetSteps()),
			addComparedAuthors(ctx, views.after, c.After.Reader, d.ExplanationAfter.GetSteps()))
	}
	summary, err := report.run(ctx, deadline)
	if views.cascade != nil {
		err = cmp.Or(err, views.cascade.Err())
	}
	if err != nil {
		return err
	}
	if !summary.Complete {
		summary.Cursor = views.cursor(r, report.last)
	}
	return send(&pembav1.CompareAccessResponse{Summary: summary})
}

// toComparison converts the restrictions of a request.
func toComparison(r *pembav1.CompareAccessRequest) (c *accessdiff.Comparison, err error) {
	if r.After == nil {
		return nil, apiconv.Invalid("nothing to compare with: specify revision, schema, model, write, undo or no_access")
	}
	if r.Examples > maxExamples {
		return nil, apiconv.Invalid("examples is %d; at most %d are allowed", r.Examples, maxExamples)
	}
	if r.Within != nil && r.GetRevision() == nil && r.GetNoAccess() == nil {
		return nil, apiconv.Invalid("within cannot restrict a proposed change: specify revision or no_access")
	}
	if r.Via && r.GetNoAccess() == nil {
		return nil, apiconv.Invalid("via requires no_access; the examples of a comparison have granted_by")
	}
	if err := checkStoreFields(r); err != nil {
		return nil, err
	}
	convert := toTypeOrObject
	if r.StoreId != "" {
		convert = toStoreTypeOrObject
	}
	c = &accessdiff.Comparison{Usersets: r.Usersets, AllRelations: r.AllRelations, NewTypes: r.GetRevision() != nil}
	if strings.Contains(r.Resource, "#") {
		return nil, apiconv.Invalid("resource %.200q has a relation: specify TYPE or TYPE:ID, and select relations as permissions", r.Resource)
	}
	if c.Resource, err = convert("resource", r.Resource); err != nil {
		return nil, err
	}
	subject, relation, isUserset := strings.Cut(r.Subject, "#")
	if isUserset && (subject == "" || relation == "" || relation == "...") {
		return nil, apiconv.Invalid("subject %.200q: expected TYPE or TYPE:ID, followed by #RELATION for usersets", r.Subject)
	}
	if c.Subject, err = convert("subject", subject); err != nil {
		return nil, err
	}
	c.SubjectRelation = relation
	c.Usersets = c.Usersets || isUserset
	selects := len(r.Permissions) == 0 || r.Resource == ""
	for _, text := range r.Permissions {
		name, err := toPermission(text)
		if err != nil {
			return nil, err
		}
		selects = selects || matchesStars(name.Type, c.Resource.Type)
		c.Permissions = append(c.Permissions, name)
	}
	if !selects {
		return nil, apiconv.Invalid("none of the permissions belongs to the resource type %s, so nothing would be compared", c.Resource.Type)
	}
	return c, nil
}

func toTypeOrObject(field, text string) (engine.Object, error) {
	typeName, id, hasID := strings.Cut(text, ":")
	if id == engine.Wildcard {
		return engine.Object{}, apiconv.Invalid("%s %.200q is a wildcard: specify %.200q, which selects all of that type", field, text, typeName)
	}
	err := engine.CheckTypeName(typeName)
	if err == nil && hasID {
		err = engine.CheckObjectID(id)
	}
	if text != "" && err != nil {
		return engine.Object{}, apiconv.Invalid("%s %.200q: expected TYPE or TYPE:ID: %v", field, text, err)
	}
	return engine.Object{Type: typeName, ID: id}, nil
}

package pembaapi

import (
	"strings"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/accessdiff"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/internal/core"
	"github.com/pemba-authz/pemba/server/internal/wire"
)

// accessService is pemba.v1.AccessService.
type accessService struct {
	pembav1.UnimplementedAccessServiceServer
	*core.Backend
	caveats schema.CaveatCompiler
}

func newAccessService(b *core.Backend) *accessService {
	return &accessService{Backend: b, caveats: caveat.New()}
}

// CompareAccess streams the differences between two states, and then their summary.
func (s *accessService) CompareAccess(r *pembav1.CompareAccessRequest, stream pembav1.AccessService_CompareAccessServer) error {
	ctx := stream.Context()
	deadline := time.Now().Add(s.Limits.StreamTimeout / 4 * 3) // leaves time to send the summary
	c, err := toComparison(r)
	if err != nil {
		return err
	}
	write, err := s.toWrite(ctx, r.GetWrite())
	if err != nil {
		return err
	}
	if err := s.Gates.Comparisons.Enter(); err != nil {
		return s.Overloaded(err)
	}
	defer s.Gates.Comparisons.Leave()
	views, err := s.openViews(ctx, r)
	if err != nil {
		return err
	}
	defer views.close()
	done, err := s.Work(ctx, core.LongWork)
	if err != nil {
		return err
	}
	defer done()
	if err := s.sides(ctx, c, r, write, views); err != nil {
		return err
	}
	report := &accessReport{comparison: c, request: r, send: stream.Send, last: views.resume}
	summary, err := report.run(ctx, deadline)
	if err != nil {
		return err
	}
	summary.BeforeAt, summary.BeforeRevision = views.before.Token(), uint64(views.before.Snap.Revision())
	summary.AfterAt, summary.AfterRevision = views.after.Token(), uint64(views.after.Snap.Revision())
	if !summary.Complete {
		summary.Cursor = views.cursor(r, report.last)
	}
	return stream.Send(&pembav1.CompareAccessResponse{Summary: summary})
}

// toComparison converts the restrictions of a request.
func toComparison(r *pembav1.CompareAccessRequest) (c *accessdiff.Comparison, err error) {
	if r.After == nil {
		return nil, wire.Invalid("nothing to compare with: specify revision, schema, write or undo")
	}
	if r.Examples > maxExamples {
		return nil, wire.Invalid("examples is %d; at most %d are allowed", r.Examples, maxExamples)
	}
	c = &accessdiff.Comparison{}
	if c.Resource, err = toTypeOrObject("resource", r.Resource); err != nil {
		return nil, err
	}
	if c.Subject, err = toTypeOrObject("subject", r.Subject); err != nil {
		return nil, err
	}
	selects := len(r.Permissions) == 0 || r.Resource == ""
	for _, text := range r.Permissions {
		typeName, name, _ := strings.Cut(text, "#")
		if typeName == "" || name == "" {
			return nil, wire.Invalid("permission %.200q: expected TYPE#NAME, such as document#view", text)
		}
		selects = selects || typeName == c.Resource.Type
		c.Permissions = append(c.Permissions, accessdiff.Name{Type: typeName, Relation: name})
	}
	if !selects {
		return nil, wire.Invalid("none of the permissions belongs to the resource type %s, so nothing would be compared", c.Resource.Type)
	}
	return c, nil
}

func toTypeOrObject(field, text string) (engine.Object, error) {
	typeName, id, hasID := strings.Cut(text, ":")
	err := engine.CheckTypeName(typeName)
	if err == nil && hasID {
		err = engine.CheckObjectID(id)
	}
	if text != "" && err != nil {
		return engine.Object{}, wire.Invalid("%s %.200q: expected TYPE or TYPE:ID: %v", field, text, err)
	}
	return engine.Object{Type: typeName, ID: id}, nil
}

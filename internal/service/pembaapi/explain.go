package pembaapi

import (
	"cmp"
	"context"
	"errors"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/attribution"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// explainService is pemba.v1.ExplainService.
type explainService struct {
	pembav1.UnimplementedExplainServiceServer
	*backend.Backend
}

// MaxRemedies is the largest number of remedies for a denial.
const MaxRemedies = 100

// Explain answers a check with its steps and, for a denial, its remedies. A check
// that reaches a limit also gets an answer: its steps show where the limit was
// reached.
func (e *explainService) Explain(ctx context.Context, r *pembav1.ExplainRequest) (*pembav1.ExplainResponse, error) {
	return Explain(ctx, e.Backend, r, nil)
}

// Explain is ExplainService.Explain with contextual relationships, which may be nil.
func Explain(ctx context.Context, e *backend.Backend, r *pembav1.ExplainRequest, contextual *backend.Contextual) (*pembav1.ExplainResponse, error) {
	q, err := apiconv.ToCheck(r)
	if err != nil {
		return nil, err
	}
	if r.Remedies > MaxRemedies {
		return nil, apiconv.Invalid("remedies is %d; at most %d are allowed", r.Remedies, MaxRemedies)
	}
	a, err := e.NewReadView(ctx, r.Consistency, r.Context)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	done, err := e.Work(ctx, backend.ShortWork)
	if err != nil {
		return nil, err
	}
	defer done()
	if err := backend.MayReveal(ctx, a.Engine.Schema, q.Resource.Type, q.Permission); err != nil {
		return nil, err
	}
	if err := a.AddContextual(ctx, contextual); err != nil {
		return nil, err
	}
	begun := e.Decisions.Begin()
	resp, err := Explained(ctx, &a.Engine, q, int(r.Remedies))
	e.LogExplained(ctx, a, q, resp, err, begun)
	if err != nil {
		return nil, err
	}
	resp.CheckedAt = a.Token()
	reserved, err := e.ReservedAt(ctx, a.Snap)
	if err != nil {
		return nil, err
	}
	if reserved != nil {
		explainEnded(resp)
	}
	if contextual != nil {
		markContextual(resp, contextual.Relationships)
	}
	return resp, AddAuthors(ctx, a.Snap.Snapshot, resp.Steps, engine.Relationship.Key)
}

// markContextual marks the steps that used a contextual relationship. It drops the remedies that
// would delete one, because the request would still supply it.
func markContextual(resp *pembav1.ExplainResponse, contextual []engine.Relationship) {
	byKey := make(map[engine.Relationship][]engine.Relationship, len(contextual))
	for _, r := range contextual {
		byKey[r.Key()] = append(byKey[r.Key()], r)
	}
	for _, s := range resp.Steps {
		if s.Relationship == nil || !s.Stored {
			continue
		}
		// The step shows the stored relationship if that holds at least as well.
		s.Contextual = slices.ContainsFunc(byKey[keyOf(s.Relationship)], func(r engine.Relationship) bool {
			m, err := apiconv.FromRelationship(r)
			return err == nil && proto.Equal(m, s.Relationship)
		})
		if s.Contextual && s.Reason == "" && s.Permissionship == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION {
			s.Reason = "a contextual relationship"
		}
	}
	deletesContextual := func(u *v1.RelationshipUpdate) bool {
		return u.Operation == v1.RelationshipUpdate_OPERATION_DELETE && byKey[keyOf(u.Relationship)] != nil
	}
	resp.Remedies = slices.DeleteFunc(resp.Remedies, func(r *pembav1.Remedy) bool { return slices.ContainsFunc(r.Changes, deletesContextual) })
}

// AddAuthors records in each step who wrote its relationship, and when. key returns the
// stored key of a relationship.
func AddAuthors(ctx context.Context, snap *store.Snapshot, steps []*pembav1.ExplainStep, key func(engine.Relationship) engine.Relationship) error {
	for _, s := range steps {
		if s.Relationship == nil || !s.Stored || s.Contextual {
			continue
		}
		if err := cmp.Or(addAuthor(snap, s, key(keyOf(s.Relationship))), ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

func addAuthor(snap *store.Snapshot, s *pembav1.ExplainStep, r engine.Relationship) error {
	h, retained, err := snap.LastWrite(r)
	if err != nil {
		return err
	}
	if retained {
		claim := attribution.FromMetadata(h.Metadata)
		s.Written = &pembav1.Authorship{
			Revision: uint64(h.Revision), Time: apiconv.FromTime(h.Time), Actor: h.Actor, Restored: h.Restored(),
			OnBehalfOf: claim.OnBehalfOf, Reason: claim.Reason,
		}
		return nil
	}
	if _, _, stored, err := snap.Written(r); err != nil || !stored {
		return err
	}
	_, since, err := snap.Retained()
	s.WrittenBefore = apiconv.FromTime(since)
	return err
}

func keyOf(r *v1.Relationship) engine.Relationship {
	return engine.Relationship{
		Resource: engine.Object{Type: r.Resource.ObjectType, ID: r.Resource.ObjectId}, Relation: r.Relation,
		Subject: engine.Subject{Object: engine.Object{Type: r.Subject.Object.ObjectType, ID: r.Subject.Object.ObjectId}, Relation: r.Subject.OptionalRelation},
	}
}

// Explained runs a check, and returns its steps and at most a number of remedies.
func Explained(ctx context.Context, e *engine.Engine, q apiconv.CheckQuestion, remedies int) (*pembav1.ExplainResponse, error) {
	resp := &pembav1.ExplainResponse{}
	answer, root, err := e.Explain(ctx, q.Resource, q.Permission, q.Subject)
	switch {
	case root != nil && limited(err):
		resp.Undecided = err.Error()
	case err != nil:
		return nil, err
	default:
		resp.Permissionship = apiconv.FromState(answer.State)
		resp.PartialCaveatInfo = apiconv.FromMissing(answer.Missing)
		resp.ExpiresAt = apiconv.FromTime(answer.Until)
	}
	if resp.Steps, resp.StepsLeftOut, err = FromSteps(root); err != nil {
		return nil, err
	}
	if resp.Undecided == "" && answer.State == engine.No && remedies > 0 {
		found, err := e.Remedies(ctx, q.Resource, q.Permission, q.Subject, root, remedies)
		if err != nil {
			return nil, err
		}
		resp.Remedies, err = FromRemedies(found)
		return resp, err
	}
	return resp, nil
}

// limited reports whether a check failed because of a limit.
func limited(err error) bool {
	_, deep := errors.AsType[*engine.DepthError](err)
	_, wide := errors.AsType[*engine.LimitError](err)
	return deep || wide
}

// Expand returns the tree of sets that a permission or relation consists of.
func (e *explainService) Expand(ctx context.Context, r *pembav1.ExpandRequest) (*pembav1.ExpandResponse, error) {
	resource, err := apiconv.ToObject(r.Resource, "resource")
	if err != nil {
		return nil, err
	}
	if err := apiconv.CheckPermissionName(r.Permission); err != nil {
		return nil, err
	}
	a, err := e.NewReadView(ctx, r.Consistency, nil)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	done, err := e.Work(ctx, backend.ShortWork)
	if err != nil {
		return nil, err
	}
	defer done()
	if err := backend.MayReveal(ctx, a.Engine.Schema, resource.Type, r.Permission); err != nil {
		return nil, err
	}
	tree, err := a.Engine.Expand(ctx, resource, r.Permission, r.Recursive)
	if err != nil {
		return nil, err
	}
	out, err := fromExpansion(tree)
	return &pembav1.ExpandResponse{ExpandedAt: a.Token(), Tree: out}, err
}

// stepList converts a tree of steps to a list, in which steps refer to each other
// by index.
type stepList struct {
	places  map[*engine.Step]uint32
	steps   []*engine.Step
	leftOut uint32
}

func (l *stepList) add(s *engine.Step) {
	l.places[s] = uint32(len(l.steps))
	l.steps = append(l.steps, s)
	l.leftOut += uint32(s.LeftOut)
	for _, child := range s.Steps {
		l.add(child)
	}
}

// FromSteps converts the steps of a check. It also returns how many steps were left
// out.
func FromSteps(root *engine.Step) ([]*pembav1.ExplainStep, uint32, error) {
	l := stepList{places: map[*engine.Step]uint32{}}
	l.add(root)
	out := make([]*pembav1.ExplainStep, len(l.steps))
	for i, s := range l.steps {
		step, err := fromStep(s)
		if err != nil {
			return nil, 0, err
		}
		if at, ok := l.places[s.Elsewhere]; ok {
			step.AnsweredBy = &at
		}
		for _, child := range s.Steps {
			step.Children = append(step.Children, l.places[child])
		}
		out[i] = step
	}
	return out, l.leftOut, nil
}

// fromStep converts one step, without its references to other steps.
func fromStep(s *engine.Step) (*pembav1.ExplainStep, error) {
	out := &pembav1.ExplainStep{
		Kind:           pembav1.ExplainStep_Kind(s.Kind) + pembav1.ExplainStep_KIND_SET,
		Permissionship: apiconv.FromState(s.State), Relation: s.Relation,
		Stored: s.Stored, All: s.All, Missing: s.Missing, Repeated: s.Repeated, Reason: s.Reason,
	}
	if s.Undecided {
		out.Permissionship = v1.CheckPermissionResponse_PERMISSIONSHIP_UNSPECIFIED
	}
	if s.Resource.Type != "" {
		out.Resource = relproto.Object(s.Resource)
	}
	if s.Relationship == nil {
		return out, nil
	}
	var err error
	out.Relationship, err = apiconv.FromRelationship(*s.Relationship)
	return out, err
}

func FromRemedies(remedies []engine.Remedy) ([]*pembav1.Remedy, error) {
	out := make([]*pembav1.Remedy, len(remedies))
	for i, remedy := range remedies {
		out[i] = &pembav1.Remedy{}
		for _, c := range remedy {
			u := &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_CREATE}
			if c.Remove {
				u.Operation = v1.RelationshipUpdate_OPERATION_DELETE
			}
			var err error
			if u.Relationship, err = apiconv.FromRelationship(c.Relationship); err != nil {
				return nil, err
			}
			out[i].Changes = append(out[i].Changes, u)
		}
	}
	return out, nil
}

// fromExpansion converts an expansion completely. FromTree leaves out the details
// that authzed.api.v1 cannot express.
func fromExpansion(t *engine.Tree) (*pembav1.ExpandTree, error) {
	out := &pembav1.ExpandTree{
		Resource: relproto.Object(t.Resource), Relation: t.Relation, Repeated: t.Repeated,
		Operation: pembav1.ExpandTree_Operation(t.Op) + pembav1.ExpandTree_OPERATION_LEAF,
	}
	for _, s := range t.Subjects {
		r, err := apiconv.FromRelationship(engine.Relationship{Resource: t.Resource, Relation: t.Relation, Subject: s.Subject, Trait: s.Trait})
		if err != nil {
			return nil, err
		}
		out.Relationships = append(out.Relationships, r)
	}
	for _, child := range t.Children {
		c, err := fromExpansion(child)
		if err != nil {
			return nil, err
		}
		out.Children = append(out.Children, c)
	}
	if t.Via == nil {
		return out, nil
	}
	var err error
	out.Via, err = apiconv.FromRelationship(*t.Via)
	return out, err
}

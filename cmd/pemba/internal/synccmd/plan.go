package synccmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/permsets"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/setrows"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// syncPlan is what a list of permissions means under the schema of one revision.
type syncPlan struct {
	head     clusterHead
	schema   *schema.Schema
	wanted   []*pembav1.FollowedPermission
	follow   []*pembav1.FollowedPermission // those of wanted that can have rows
	empty    []string                      // those that nobody can have
	fault    error                         // why the schema lacks one
	noSchema error                         // why there is no schema at all
	followed setrows.Followed
}

// requestsAll reports whether the server is asked for every wanted permission. Its watch does not
// report that one of the others has rows again.
func (p *syncPlan) requestsAll() bool { return len(p.follow) == len(p.wanted) }

// derivedMark precedes the stored list of permissions if the rows were requested with derived
// sets. Changes of one layout would leave revoked rows of the other in place, so a process that
// finds the other must reload.
const derivedMark = " "

// derivedSets reports whether rows are requested with derived sets.
func (p *syncPlan) derivedSets() bool { return strings.HasPrefix(p.followed.Follow, derivedMark) }

// toggleDerivedSets selects the other layout.
func (p *syncPlan) toggleDerivedSets() {
	follow, marked := strings.CutPrefix(p.followed.Follow, derivedMark)
	if !marked {
		follow = derivedMark + follow
	}
	p.followed.Follow = follow
}

// plan finds out what is followed, and which tables that takes.
func (s *syncer) plan(ctx context.Context) error {
	wanted, err := toFollowed(s.flags.follow)
	if err != nil {
		return err
	}
	head, err := readHead(ctx, s.cl)
	if err != nil {
		return err
	}
	if len(wanted) == 0 {
		for _, f := range head.followed {
			wanted = append(wanted, f.GetPermission())
		}
	}
	if wanted, err = s.safeNames(wanted); err != nil {
		return err
	}
	if len(wanted) == 0 { // tables that are in use must not be left behind
		wanted = s.wanted
	}
	if len(wanted) == 0 && head.gone != nil && !s.flags.print && !s.flags.verify {
		if wanted, err = s.storedPermissions(ctx); err != nil {
			return err
		}
	}
	if len(wanted) == 0 {
		return cmp.Or(head.gone, cli.Usagef("no permissions to materialize: pass --follow document#view@user, or `pemba sets follow` it for the cluster"))
	}
	s.wanted = wanted
	plan, err := s.planAt(ctx, head.Token)
	if err == nil {
		plan.head = head
		s.syncPlan = plan
	}
	return err
}

// storedPermissions returns what the tables hold. A store that was deleted while sync was
// down has no list of followed permissions, but its rows must still be removed.
func (s *syncer) storedPermissions(ctx context.Context) (_ []*pembav1.FollowedPermission, err error) {
	target, err := s.keeper.open(ctx, func() {})
	if err != nil {
		return nil, fmt.Errorf("the database: %w", err)
	}
	defer func() { err = errors.Join(err, target.Close()) }()
	t, ok := target.(sharedTarget)
	if !ok {
		return nil, nil
	}
	stored, err := t.StoredFollow(ctx)
	if _, other := setrows.OtherOwner(stored, setrows.InStore("", s.cl.store)); err != nil || other {
		return nil, err
	}
	return toFollowed(setrows.Permissions(stored))
}

func (s *syncer) planAt(ctx context.Context, token string) (syncPlan, error) {
	p := syncPlan{wanted: s.wanted, followed: setrows.Followed{Linked: map[string]bool{}}}
	compiled, err := s.cl.schemaAt(ctx, token)
	if cli.IsCode(err, codes.NotFound) {
		p.fault = err
		p.noSchema = err
		compiled, err = cli.CompileSchema("", "")
	}
	if err != nil {
		return p, err
	}
	p.schema = compiled
	var roots []*schema.Relation
	var subjects []*schema.Type
	names := make([]string, 0, len(p.wanted))
	for _, f := range p.wanted {
		f.Wildcards = true // the queries know them
		root := p.root(f.GetResourceType() + "#" + f.GetPermission())
		names = append(names, cli.FollowedName(f))
		root.Subjects = append(root.Subjects, f.GetSubjectType())
		r, t, err := cli.ResolveFollowed(compiled, f)
		if permsets.IsEmpty(err) {
			p.empty = append(p.empty, cli.FollowedName(f))
			continue
		}
		if err != nil {
			p.fault = cmp.Or(p.fault, err)
			p.followed.Missing = append(p.followed.Missing, cli.FollowedName(f))
			continue
		}
		p.follow = append(p.follow, f)
		roots = append(roots, r)
		subjects = append(subjects, t)
		root.Wild = root.Wild || engine.WildcardSource(r, t) != nil
	}
	slices.Sort(names)
	p.followed.Follow = setrows.InStore(strings.Join(names, " "), s.cl.store)
	sets := engine.NewSetPlan(compiled, roots, subjects).WithDerivedSets()
	if sets.HasDerivedSets() {
		p.followed.Follow = derivedMark + p.followed.Follow
	}
	for _, r := range compiled.Relations() {
		if sets.Linked(r) {
			p.followed.Linked[r.String()] = true
		}
	}
	return p, nil
}

// root finds or adds a root.
func (p *syncPlan) root(set string) *setrows.Root {
	i := slices.IndexFunc(p.followed.Roots, func(root setrows.Root) bool { return root.Set == set })
	if i < 0 {
		i = len(p.followed.Roots)
		p.followed.Roots = append(p.followed.Roots, setrows.Root{Set: set})
	}
	return &p.followed.Roots[i]
}

// otherTimeline is a reason to read all rows again.
const otherHistory = "the cluster was restored or replaced"

// checkResumable returns setrows.ErrAgain if changes cannot be applied to the stored rows.
func (s *syncer) checkResumable(ctx context.Context, at setrows.Position) error {
	if s.cl.storeGone(s.fault) { // its earlier models are gone too, so checkPlan would see no change
		return s.again(ctx, "the store was deleted")
	}
	head, err := readHead(ctx, s.cl) // the previous writer may have passed the head of the plan
	if err != nil {
		return err
	}
	if !sameTimeline(at.Token, head.Token) || at.Revision > head.Revision {
		return s.again(ctx, otherHistory)
	}
	return s.checkPlan(ctx, at.Token)
}

// checkPlan returns setrows.ErrAgain if the plan does not fit the schema of a revision.
func (s *syncer) checkPlan(ctx context.Context, token string) error {
	then, err := s.planAt(ctx, token)
	switch {
	case cli.IsCode(err, codes.FailedPrecondition), cli.IsCode(err, codes.OutOfRange):
		return s.again(ctx, string(permsets.TokenTooOld))
	case err == nil && (!reflect.DeepEqual(then.followed, s.followed) || !slices.Equal(then.empty, s.empty)):
		return s.again(ctx, string(permsets.SchemaChanged))
	}
	return err
}

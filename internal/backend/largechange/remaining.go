package largechange

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/change/cascade"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/schema"
)

// A removal is incomplete if its member keeps a permission that a stranger lacks, on an object that
//
//   - the cascade reaches, unless the object and the access both belong to another tenant too;
//   - it would reach with a relation that the caller has forgotten; or
//   - has a type that names its parent, but no link to any tenant.
//
// A ban is no such permission, but one of gain.UndeclaredBans is.

// Remaining is a permission that a member keeps on some objects.
type Remaining struct {
	Permission *schema.Relation
	Subtracted bool // it is a ban, or may be one
	Count      uint64
	Examples   []string // ids
}

func (r *Remaining) add(id string) {
	r.Count++
	if r.Count <= groupExamples {
		r.Examples = append(r.Examples, id)
	}
}

// incomplete returns the error of a call whose last plan this was.
func (p *CascadePlan) incomplete(ctx context.Context) error {
	if err := p.Plan.Verdict.Incomplete(p.names(ctx)); err != nil && (p.Member == nil || p.Plan.Verdict.Uncompared()) {
		return err
	}
	if p.Member == nil || p.Keeps.Incomplete == "" || backend.AllowsRemaining(ctx) {
		return nil
	}
	return reason.Incomplete.Errorf(codes.FailedPrecondition, "%s; if that is intended, pass %s", p.Keeps.Incomplete, gain.AllowRemaining)
}

// FindRemaining sets the access that the member of a plan has after it. It checks each object,
// because a lookup would follow a wildcard into all other tenants.
func (s *Runner) FindRemaining(ctx context.Context, snap *replica.Snapshot, p *CascadePlan) error {
	if p.Member == nil {
		return nil
	}
	done, err := s.Work(ctx, backend.LongWork)
	if err != nil {
		return err
	}
	defer done()
	if !p.hadMember && !cascade.BoundaryOf(p.Set).RootExists() {
		p.Keeps.Incomplete = fmt.Sprintf("%s has no relationships, so %s has lost nothing: check the spelling of the tenant", p.plain(p.Root), p.plain(p.Member.Object))
		return p.Err()
	}
	if p.Plan.Verdict.Lifts() {
		p.Keeps.Incomplete = p.Plan.Verdict.DescribeLifted(p.names(ctx))
	}
	if !p.leavesMember() {
		return p.Err()
	}
	search := s.newRemainingSearch(snap, p)
	if err := search.run(ctx); err != nil {
		return err
	}
	search.report(p.visible(ctx))
	return p.Err()
}

// leavesMember reports whether any relationship still tells the member from a stranger.
func (p *CascadePlan) leavesMember() bool {
	for r := range p.OfMember() {
		if r.Trait.Alive(p.Now) && !p.Deletes(r) {
			return true
		}
	}
	return false
}

type remainingSearch struct {
	*CascadePlan
	after  *engine.Engine
	inside *engine.Engine // after, without what the member has in other tenants

	all       []*Remaining
	byType    map[string][]*Remaining
	forgotten map[string]bool // relations, as TYPE#RELATION
	isolated  bool            // she keeps access to an object without links
}

func (s *Runner) newRemainingSearch(snap *replica.Snapshot, p *CascadePlan) *remainingSearch {
	// An overlay bypasses the result cache, which these checks would flood.
	after := engine.Engine{Schema: p.Schemas[0], Reader: engine.Overlay(snap, nil), Now: p.Now, Limits: s.Limits.Engine, Pause: backend.Pause, OpenFGA: p.Store != nil}
	if p.Total > 0 {
		after.Reader = engine.Without(after.Reader, p.Deletes)
	}
	inside := after
	inside.Reader = engine.Without(after.Reader, func(r engine.Relationship) bool {
		return r.Subject.Object == p.Member.Object && !p.Reaches(r.Resource)
	})
	search := &remainingSearch{CascadePlan: p, after: &after, inside: &inside, byType: map[string][]*Remaining{}, forgotten: map[string]bool{}}
	bans := p.Member.Bans
	if len(p.Plan.Verdict.Bans()) > 0 { // the membership of a banned team is the ban itself
		bans = effect.Subtracted(p.Schemas[0])
	}
	for _, r := range p.Schemas[0].Relations() {
		if !r.IsPermission() && slices.ContainsFunc(r.Type.Members, (*schema.Relation).IsPermission) {
			continue // the permissions say what it grants
		}
		if !r.Reaches(p.Member.Type, "") {
			continue
		}
		if p.Store != nil && bans[r] && gain.OnlyHoldsTuples(r) {
			continue // they are listed as bans, like the relationships of a relation
		}
		one := &Remaining{Permission: r, Subtracted: bans[r]}
		search.byType[r.Type.Name] = append(search.byType[r.Type.Name], one)
		search.all = append(search.all, one)
	}
	return search
}

func (s *remainingSearch) run(ctx context.Context) error {
	for o, hasOtherParent := range s.Reached {
		if _, err := s.examine(ctx, o, hasOtherParent); err != nil {
			return err
		}
	}
	boundary := cascade.BoundaryOf(s.Set)
	for link := range boundary.Forgotten {
		if !s.NamesParent(&link) {
			s.forgotten[s.nameOf(link)] = true
		}
		if _, err := s.examine(ctx, link.Resource, false); err != nil {
			return err
		}
	}
	types := s.childTypes() // a role binding without an owner grants nothing
	seen := map[engine.Object]bool{}
	for r := range s.OfMember() {
		o := r.Resource
		if seen[o] || s.Reaches(o) || !slices.Contains(types, s.typeNamed(o.Type)) || !boundary.IsIsolated(o) {
			continue
		}
		seen[o] = true
		keeps, err := s.examine(ctx, o, false)
		if err != nil {
			return err
		}
		s.isolated = s.isolated || keeps
	}
	return nil
}

// examine counts what the member keeps on an object, and reports whether any of that is access.
func (s *remainingSearch) examine(ctx context.Context, o engine.Object, hasOtherParent bool) (keeps bool, _ error) {
	if o == s.Member.Object { // what she may do to her own account is not the tenant's
		return false, nil
	}
	for _, one := range s.byType[o.Type] {
		if o == s.Root && isRelay(s.Schemas[0], one.Permission) {
			continue
		}
		exceeds, err := s.exceedsStranger(ctx, s.after, o, one.Permission.Name)
		if exceeds && hasOtherParent {
			exceeds, err = s.exceedsStranger(ctx, s.inside, o, one.Permission.Name)
		}
		if err != nil {
			return false, err
		}
		if exceeds {
			one.add(o.ID)
			keeps = keeps || !one.Subtracted
		}
	}
	return keeps, backend.Pause(ctx)
}

// isRelay reports whether a permission only passes on a set of another object, such as the members
// of the tenant's platform. The permissions that use it say what that grants. One that nothing uses
// may be an action, unless its name only repeats its arrow.
func isRelay(s *schema.Schema, r *schema.Relation) bool {
	arrow, isArrow := r.Expr.(*schema.ArrowExpr)
	if !isArrow {
		return false
	}
	left := strings.TrimSuffix(arrow.Left.Name, ":") // as in a model
	repeatsArrow := func(target *schema.Relation) bool { return target != nil && r.Name == left+"_"+target.Name }
	return slices.ContainsFunc(arrow.Targets, repeatsArrow) || slices.ContainsFunc(s.NeededBy(r), func(user *schema.Relation) bool { return user != r && user.IsPermission() })
}

// exceedsStranger counts a check without a result as access, unless the stranger's has none either.
func (s *remainingSearch) exceedsStranger(ctx context.Context, e *engine.Engine, o engine.Object, permission string) (bool, error) {
	member, memberErr := e.Check(ctx, o, permission, engine.Subject{Object: s.Member.Object})
	if memberErr == nil && member.State == engine.No {
		return false, nil
	}
	stranger, strangerErr := e.Check(ctx, o, permission, engine.Subject{Object: engine.Object{Type: s.Member.Type, ID: gain.StrangerID}})
	for _, err := range []error{memberErr, strangerErr} {
		if err != nil && !engine.Unanswerable(err) {
			return false, err
		}
	}
	if strangerErr != nil {
		return memberErr == nil, nil
	}
	isSame := memberErr == nil && member.State == stranger.State && slices.Equal(member.Missing, stranger.Missing)
	return stranger.State != engine.Yes && !isSame, nil
}

// report leaves out the names that the caller may not read.
func (s *remainingSearch) report(isVisible func(typeName string) bool) {
	var example string
	hidden := false
	for _, one := range s.all {
		isAccess := one.Count > 0 && !one.Subtracted
		switch {
		case one.Count == 0:
		case !isVisible(one.Permission.Type.Name):
			hidden = hidden || isAccess
		default:
			s.Keeps.Remaining = append(s.Keeps.Remaining, one)
			if isAccess && example == "" {
				example = fmt.Sprintf("%s on %s:%s", one.Permission.Name, s.Store.PlainType(one.Permission.Type.Name), one.Examples[0])
			}
		}
	}
	if hidden {
		example = cmp.Or(example, "access to types outside the scope of this key")
	}
	if example == "" {
		s.Keeps.Incomplete = cmp.Or(s.Keeps.Incomplete, s.describeUndeclared(isVisible))
		return
	}
	advice := "revoke what grants it, which `pemba check --explain` shows"
	if flags := flagsFor(isVisible, "--cascade", s.forgotten) + flagsFor(isVisible, "--owns", s.Ownership.Unowned); flags != "" {
		advice = "repeat the removal with" + flags + " if those relations connect the tenant's objects, or " + advice
	}
	if s.isolated {
		advice += ", and link the objects that belong to no tenant"
	}
	s.Keeps.Incomplete = cmp.Or(s.Keeps.Incomplete, fmt.Sprintf("%s keeps %s, which a stranger does not have: %s", s.plain(s.Member.Object), example, advice))
}

// describeUndeclared returns "" unless the member keeps one of gain.UndeclaredBans.
func (s *remainingSearch) describeUndeclared(isVisible func(typeName string) bool) string {
	undeclared := gain.UndeclaredBans(s.Schemas[0])
	i := slices.IndexFunc(s.all, func(one *Remaining) bool { return one.Count > 0 && undeclared[one.Permission] })
	if i < 0 {
		return ""
	}
	one := s.all[i]
	held := "access in types outside the scope of this key"
	if isVisible(one.Permission.Type.Name) {
		resource := engine.Object{Type: one.Permission.Type.Name, ID: one.Examples[0]}
		held = fmt.Sprintf("%s the permission %s on %s", s.plain(s.Member.Object), one.Permission.Name, s.plain(resource))
	}
	return gain.DescribeUndeclared(held, s.Store != nil)
}

// flagsFor returns a space and a flag for each TYPE#RELATION that the caller may read.
func flagsFor[V any](isVisible func(typeName string) bool, flag string, relations map[string]V) (flags string) {
	for _, name := range slices.Sorted(maps.Keys(relations)) {
		if typeName, _, _ := strings.Cut(name, "#"); isVisible(typeName) {
			flags += " " + flag + " " + name
		}
	}
	return flags
}

package relationshipcmd

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// memberRemoval is delete-object with --within.
type memberRemoval struct {
	cascadeCalls
	member, tenant  engine.Object
	membership      *pembav1.Membership
	failOnRemaining bool
}

func newMemberRemoval(run *changeRun, member engine.Object, within *pembav1.Cascade) *memberRemoval {
	m := &memberRemoval{member: member, tenant: cli.ObjectOf(within.Object)}
	m.membership = &pembav1.Membership{Member: relproto.Object(member), Within: within}
	m.cascadeCalls = cascadeCalls{changeRun: run, requests: m}
	return m
}

func deleteMember(ctx context.Context, a *cli.App, flags *changeFlags, object string, within withinFlags, failOnRemaining bool) error {
	member, err := parseObjectIn(within.in, object)
	if err != nil {
		return cli.Usagef("%w", err)
	}
	cascade, err := within.cascade()
	if err != nil {
		return err
	}
	return withCascadeRun(ctx, a, flags, within.in, func(run *changeRun) error {
		run.plansFirst = run.plansFirst || failOnRemaining
		m := newMemberRemoval(run, member, cascade)
		m.failOnRemaining = failOnRemaining
		return run.run(ctx, m)
	})
}

func (m *memberRemoval) identity() (string, error) {
	if m.inStore() {
		return requestIdentity("within "+m.flags.storeID, m.membership)
	}
	return requestIdentity("within", m.membership)
}

func (m *memberRemoval) planRequest() *pembav1.PlanWriteRequest {
	return &pembav1.PlanWriteRequest{Membership: m.membership}
}

func (m *memberRemoval) compareRequest() *pembav1.CompareAccessRequest {
	return &pembav1.CompareAccessRequest{After: &pembav1.CompareAccessRequest_Membership{Membership: m.membership}}
}

func (m *memberRemoval) open(ctx context.Context, dryRun bool, digest string) (cascadeStream, error) {
	if m.inStore() {
		return m.client.Stores.DeleteTuplesWithin(ctx, &pembav1.DeleteTuplesWithinRequest{StoreId: m.flags.storeID, Membership: m.membership, DryRun: dryRun, ExpectedDigest: digest})
	}
	return m.client.Transactions.DeleteWithin(ctx, &pembav1.DeleteWithinRequest{Membership: m.membership, DryRun: dryRun, ExpectedDigest: digest})
}

func (m *memberRemoval) plan(ctx context.Context) (*proposal, error) {
	plan, err := m.dryRun(ctx)
	if err != nil {
		return nil, err
	}
	p := m.propose(plan)
	if m.failOnRemaining {
		m.guardRemaining(p, plan)
	}
	p.question = fmt.Sprintf("%s would lose %s within %s", m.member, humanize.Count(plan.Relationships, m.noun()), m.tenant)
	p.details.Cascade = cascadePlanData(plan)
	p.show = func() {
		m.noteKeeps(plan)
		if why := plan.GetMember().GetIncomplete(); why != "" && !m.failOnRemaining {
			m.app.Note("the removal would be incomplete: %s", why)
		}
		if m.flags.enabled {
			m.app.Note("%s", p.question)
		}
	}
	return p, nil
}

func (m *memberRemoval) finish(ctx context.Context, w *written) error {
	if m.deleted == 0 && m.latest != nil && w.incomplete == nil {
		m.app.Note("warning: %s had nothing to lose within %s; unless this is a repetition, check the spelling of both", m.member, m.tenant)
	}
	keeps := m.latest.GetMember()
	if keeps != nil { // the last plan deletes nothing
		keeps.Lifted = m.first.GetMember().GetLifted()
	}
	if m.answers == nil { // otherwise the question has shown this
		m.noteKeeps(m.latest)
	}
	d := m.result(ctx)
	err := m.app.One([]string{"revision", "deleted"}, cli.Item{
		Text:  fmt.Sprintf("revision %s: %s of %s deleted within %s", d.Revision, humanize.Count(m.deleted, m.noun()), m.member, m.tenant),
		Cells: []string{d.Revision, fmt.Sprint(d.Deleted)},
		Value: cascadeJSON{d, cascadePlanJSON{Member: memberData(keeps), Ownership: ownershipData(m.latest.GetOwnership())}},
	})
	if err != nil {
		return err
	}
	change := cli.Change{StoreID: m.flags.storeID, Large: m.transactions > 1}
	if !m.inStore() { // a store is suspended as a whole
		change.Writes = func(string, string) bool { return true }
	}
	return m.app.CheckChange(ctx, m.client, change)
}

// noteKeeps shows what the member keeps.
func (m *memberRemoval) noteKeeps(whole *pembav1.CascadePlan) {
	plan := whole.GetMember()
	noteOwnership(m.app, whole.GetOwnership())
	noteGroups(m.app, "kept, because they can restrict access:", plan.GetBans())
	noteGroups(m.app, "kept, because their objects also belong to another parent:", plan.GetShared())
	noteGroups(m.app, "kept, because no --cascade or --owns connects their objects to any tenant:", plan.GetUnlinked())
	unreached := plan.GetUnreached()
	for _, name := range slices.Sorted(maps.Keys(unreached)) {
		m.app.Note("kept, because no --cascade or --owns reaches that type: %s on %s", humanize.Count(unreached[name], m.noun()), name)
	}
	noteGroups(m.app, "no --cascade follows these links, so nothing is deleted on their resources or below them:", plan.GetUnfollowed())
	for _, g := range plan.GetUnfollowed() {
		adviseCascade(m.app, m.membership.Within, g.Relation, g.Examples)
	}
	noteGroups(m.app, "not kept, although they can also restrict access; a ban that depends on one does not apply to a returning member:", plan.GetLifted())
	for _, access := range plan.GetRemaining() {
		objects := fmt.Sprintf("%s on %s (%s)", access.Permission, humanize.Count(access.Objects, "object"), firstOf(access.ExampleIds, int(access.Objects)))
		if access.Subtracted {
			m.app.Note("%s keeps %s, which the schema only subtracts", m.member, objects)
		} else {
			m.app.Note("%s keeps %s", m.member, objects)
		}
	}
}

// memberJSON is what a member keeps.
type memberJSON struct {
	Bans      []groupJSON       `json:"bans"`
	Shared    []groupJSON       `json:"shared"`
	Unreached map[string]uint64 `json:"unreached,omitempty"` // by type
	Remaining []remainingJSON   `json:"remaining"`

	Unfollowed []groupJSON `json:"unfollowed"`
	Lifted     []groupJSON `json:"lifted"`
	Unlinked   []groupJSON `json:"unlinked"`
	Incomplete string      `json:"incomplete,omitempty"`
}

type groupJSON struct {
	Relation      string   `json:"relation"`
	Relationships uint64   `json:"relationships"`
	Examples      []string `json:"examples"`
}

type remainingJSON struct {
	Permission string   `json:"permission"`
	Objects    uint64   `json:"objects"`
	Examples   []string `json:"examples"` // ids
	Subtracted bool     `json:"subtracted,omitempty"`
}

func memberData(plan *pembav1.MemberPlan) *memberJSON {
	if plan == nil {
		return nil
	}
	j := &memberJSON{
		Bans: groupsData(plan.Bans), Shared: groupsData(plan.Shared), Unreached: plan.Unreached, Remaining: []remainingJSON{},
		Unfollowed: groupsData(plan.Unfollowed), Lifted: groupsData(plan.Lifted), Unlinked: groupsData(plan.Unlinked), Incomplete: plan.Incomplete,
	}
	for _, r := range plan.Remaining {
		j.Remaining = append(j.Remaining, remainingJSON{r.Permission, r.Objects, r.ExampleIds, r.Subtracted})
	}
	return j
}

func groupsData(groups []*pembav1.RelationshipGroup) []groupJSON {
	all := []groupJSON{}
	for _, g := range groups {
		one := groupJSON{Relation: g.Relation, Relationships: g.Relationships}
		for _, r := range g.Examples {
			one.Examples = append(one.Examples, cli.RelationshipFrom(r).String())
		}
		all = append(all, one)
	}
	return all
}

// noteGroups prints the examples below a heading, unless there are none.
func noteGroups(a *cli.App, heading string, groups []*pembav1.RelationshipGroup) {
	if len(groups) > 0 {
		a.Note("%s", heading)
	}
	for _, g := range groupsData(groups) {
		for _, example := range g.Examples {
			a.Note("  %s", example)
		}
		if more := g.Relationships - uint64(len(g.Examples)); more > 0 {
			a.Note("  and %d more of %s", more, g.Relation)
		}
	}
}

package portal

import (
	"context"

	"github.com/pemba-authz/pemba/engine"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// rolesThroughGroups returns, by user, the highest role that groups give in a
// subscription. It finds the same users as the license count.
func (v *view) rolesThroughGroups(ctx context.Context, sub string) (map[string]string, error) {
	roles := map[string]string{}
	for _, q := range []struct{ relation, role string }{{"participant", roleUser}, {"viewer", roleViewer}} {
		groups, err := collect(v.subjects(subscription(sub), q.relation, "group", "member"))
		if err != nil {
			return nil, err
		}
		users, err := (&licenseCount{view: v, action: &action{}}).users(ctx, groups)
		if err != nil {
			return nil, err
		}
		for id := range users {
			roles[id] = q.role
		}
	}
	return roles, nil
}

// higherSubscriptionRole combines a direct role with one through groups, which is never
// owner. Either may be empty.
func higherSubscriptionRole(direct, grouped string) string {
	if direct == "" || (direct == roleUser && grouped != "") {
		return grouped
	}
	return direct
}

// inclusion is how groups include a user in a subscription.
type inclusion struct {
	groups []*portalv1.Member // nearest first
	role   string             // the highest of theirs; "" without groups
}

// inclusionOf is empty for subjects other than users.
func (v *view) inclusionOf(sub string, who engine.Subject) (inclusion, error) {
	var in inclusion
	if who.Type != "user" {
		return in, nil
	}
	ids, err := v.groupsWith(sub, who.ID)
	if err != nil {
		return in, err
	}
	for _, id := range ids {
		g := subject(group(id), "member")
		m, err := v.member(g)
		if err != nil {
			return in, err
		}
		role, err := v.subscriptionRole(sub, g)
		if err != nil {
			return in, err
		}
		in.groups = append(in.groups, m)
		in.role = higherSubscriptionRole(in.role, role)
	}
	return in, nil
}

// names lists the groups for a sentence.
func (in inclusion) names() string {
	names := make([]string, len(in.groups))
	for i, g := range in.groups {
		names[i] = "“" + g.Name + "”"
	}
	if len(names) == 1 {
		return "the group " + names[0]
	}
	return "the groups " + enumerate(few(names), "and")
}

package portal

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

// roleChange is the role of one user or group on one object, before and after a
// transaction; "": none.
type roleChange struct {
	on            engine.Object
	who           engine.Subject
	before, after string
}

// roleChanges returns the roles that an action gives or takes on objects other than its
// target. They are derived from the transaction, so no plan can forget one.
func (a *action) roleChanges() []*roleChange {
	var out []*roleChange
	seen := map[roleChange]*roleChange{}
	for _, u := range a.tx.Updates {
		r := &u.Relationship
		roles := workspaceRoles[r.Resource.Type]
		if r.Resource.Type == "subscription" && (strings.HasPrefix(a.name, "user.") || strings.HasPrefix(a.name, "group.")) {
			roles = []string{roleOwner, roleViewer}
		}
		if !slices.Contains(roles, r.Relation) || r.Resource == cmp.Or(a.target, a.on) {
			continue
		}
		key := roleChange{on: r.Resource, who: r.Subject}
		c := seen[key]
		if c == nil {
			c = new(key)
			seen[key] = c
			out = append(out, c)
		}
		if u.Op == store.Delete {
			c.before = r.Relation
		} else {
			c.after = r.Relation
		}
	}
	return out
}

// recordRoles adds an audit record for each role that an action changes as a side effect,
// so that the log of a workspace is complete.
func (v *view) recordRoles(ctx context.Context, a *action) error {
	for _, c := range a.roleChanges() {
		part := &action{name: "workspace.access", on: a.on, permission: a.permission, system: a.system, actor: a.actor, company: a.company, target: c.on}
		var w workspaceDoc
		if c.on.Type == "subscription" {
			part.name = "subscription.role.set"
			w.Subscription = c.on.ID
		} else if _, err := v.document(workspaceKey(v.caller.Company, c.on.ID), &w); err != nil {
			return err
		}
		var sub subscriptionDoc
		if _, err := v.document(subscriptionKey(v.caller.Company, w.Subscription), &sub); err != nil {
			return err
		}
		part.called = w.Name
		part.service = sub.Service
		part.sentence = fmt.Sprintf("made %s %s of %s", v.called(c.who.Object), c.after, v.called(c.on))
		if c.after == "" {
			part.sentence = fmt.Sprintf("removed %s as %s of %s", v.called(c.who.Object), c.before, v.called(c.on))
		}
		part.before = map[string]any{"member": c.who.Object.String(), "role": c.before}
		part.after = map[string]any{"member": c.who.Object.String(), "role": c.after, "cause": a.name}
		record, err := v.record(ctx, part)
		if err != nil {
			return err
		}
		a.tx.Records = append(a.tx.Records, record)
	}
	return nil
}

package portal

import (
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

// workspace demands an owner (rule 12), one role for each (rule 9), and no group as
// owner (rule 10).
func (w *world) workspace(doc store.Document, of, id string) {
	d := docAs[workspaceDoc](w, doc)
	on := engine.Object{Type: d.Kind, ID: id}
	roles := map[string]string{}
	for _, role := range workspaceRoles[d.Kind] {
		for r, err := range w.snap.Relationships(w.t.Context(), store.Filter{ResourceType: on.Type, ResourceID: id, Relation: role}, nil) {
			done(w.t, err)
			who := r.Subject.String()
			if roles[who] != "" {
				w.fault("%s is %s and %s of %s", who, roles[who], role, on)
			}
			roles[who] = role
			if role == roleOwner && r.Subject.Type != "user" {
				w.fault("%s owns %s", who, on)
			}
		}
	}
	owners, err := w.holders(on, roleOwner)
	done(w.t, err)
	if len(owners) == 0 {
		w.fault("%s has no owner", on)
	}
	diagrams, err := collect(w.resources(subject(on, ""), "diagram", "model"))
	done(w.t, err)
	if counted, _ := docAt[diagramsDoc](w, diagramsKey(of, id)); int(counted.Count) != len(diagrams) {
		w.fault("%s counts %d diagrams and has %d", on, counted.Count, len(diagrams))
	}
	if in, err := w.single(on, "subscription", "subscription"); err != nil || in != d.Subscription {
		w.fault("%s is in %q and not in %q: %v", on, in, d.Subscription, err)
	}
}

// diagram demands that a diagram is in a model that exists, is checked out by one at
// most, and is not worked on offline while it is published (rule 15).
func (w *world) diagram(doc store.Document, of, id string) {
	d := docAs[diagramDoc](w, doc)
	on := diagram(id)
	model, err := w.single(on, "model", "model")
	done(w.t, err)
	if _, ok := docAt[workspaceDoc](w, workspaceKey(of, model)); !ok || model != d.Workspace {
		w.fault("%s is in the model %q, which is not there, and not in %q", on, model, d.Workspace)
	}
	holders, err := w.holders(on, "checked_out_by")
	done(w.t, err)
	published, err := w.has(on, "published", everybody)
	done(w.t, err)
	switch {
	case len(holders) > 1:
		w.fault("%s is checked out by %v", on, holders)
	case d.Offline && published:
		w.fault("%s is published, and worked on offline", on)
	}
}

// retained demands that a user with retained roles has no permission on the subscription,
// its models or their diagrams, unless they are an administrator (rule 8).
func (w *world) retained(key string) {
	sub, id, _ := strings.Cut(key, "/")
	who := subject(user(id), "")
	administers, err := collect(w.resources(who, "company", "administrator"))
	done(w.t, err)
	if len(administers) > 0 {
		return
	}
	objects := []engine.Object{subscription(sub)}
	for model, err := range w.resources(subject(subscription(sub), ""), "model", "subscription") {
		done(w.t, err)
		on := engine.Object{Type: "model", ID: model}
		role, err := w.directRole(on, who)
		done(w.t, err)
		if role == "" {
			continue
		}
		objects = append(objects, on)
		diagrams, err := collect(w.resources(subject(on, ""), "diagram", "model"))
		done(w.t, err)
		for _, id := range diagrams[:min(len(diagrams), 2)] {
			objects = append(objects, diagram(id))
		}
	}
	s, err := w.snap.Schema()
	done(w.t, err)
	e := engine.Engine{Schema: s, Reader: w.snap}
	c := e.Checker(w.t.Context(), who)
	defer c.Release()
	for _, on := range objects {
		for _, permission := range permissionsOf(on.Type) {
			answer, err := c.Check(on, permission)
			done(w.t, err)
			if answer.State == engine.Yes {
				w.fault("%s has retained roles, and %s on %s", who, permission, on)
			}
		}
	}
}

// permissionsOf returns all permissions of a type in the schema.
func permissionsOf(kind string) []string {
	_, body, _ := strings.Cut(Schema, "\ndefinition "+kind+" {")
	body, _, _ = strings.Cut(body, "\n}")
	var names []string
	for _, text := range strings.Split(body, "\n\tpermission ")[1:] {
		name, _, _ := strings.Cut(text, " ")
		names = append(names, name)
	}
	return names
}

// atRest demands of the newest state that a person who has a role on a workspace is in its
// subscription, directly or by a group (rule 7). It holds when nobody is being removed:
// a removal clears what was given meanwhile in a second step.
func atRest(t testing.TB, p *Portal) {
	t.Helper()
	v, err := p.read(as(t, "acme", "nobody"))
	done(t, err)
	defer v.close()
	for doc, err := range v.snap.Documents(t.Context(), workspaceKey("acme", ""), "") {
		done(t, err)
		var d workspaceDoc
		done(t, decode(doc, &d))
		_, _, id := splitKey(doc.Key)
		for _, role := range workspaceRoles[d.Kind] {
			users, err := v.holders(engine.Object{Type: d.Kind, ID: id}, role)
			done(t, err)
			for _, u := range users {
				direct, err := v.has(subscription(d.Subscription), "participant", subject(user(u), ""))
				done(t, err)
				groups, err := v.groupsWith(d.Subscription, u)
				done(t, err)
				if !direct && len(groups) == 0 {
					t.Errorf("%s is %s of %s, and not in its subscription", u, role, d.Name)
				}
			}
		}
	}
}

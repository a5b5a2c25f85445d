package portal

import (
	"context"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// Stored roles take effect as soon as their holder is in the subscription again. So every
// transaction that brings somebody back either restores their roles on purpose, or finds
// none of them left when it commits (rule 8):
//
//   - Retained roles are restored if a directory completes its move, or if a person asks
//     for it. Expired and leftover roles are never restored.
//   - The other roles are deleted by the same transaction, except those that it grants.
//     Workspaces that would have no active owner go to an owner of the subscription.
//   - If they do not fit into it, they are deleted first, and the action is planned again.
//     An interruption leaves the user outside, with fewer roles.

// returner is a user or group that comes into a subscription and still has roles there. The
// embedded roles are those that the action neither grants nor replaces.
type returner struct {
	*leaving
	vacated []engine.Object // workspaces on which the action replaces their role of owner

	restorable bool // the roles are retained, and a person's request decides on them
	restored   bool
}

// byDirectory reports whether SCIM or an import makes an action.
func (v *view) byDirectory(a *action) bool { return a.imported || v.caller.Scim != "" }

// enters ends the retention of a user or group that comes into a subscription. It returns nil
// unless they still have roles or check-outs there.
func (w *licenseCount) enters(sub string, who engine.Subject) (*returner, error) {
	in, err := w.stays(sub, who)
	if err != nil || !in {
		return nil, err
	}
	l, err := w.leaving(leaver{sub, who})
	if err != nil || (l.empty() && l.retention.version == 0) {
		return nil, err
	}
	was, err := w.belongsTo(sub, who)
	if err != nil || was {
		return nil, err
	}
	a := w.action
	// A retention without roles may be left to expire, so that a very large group still fits.
	if l.retention.version != 0 && (!l.empty() || len(a.tx.Documents) < retainedAtOnce) {
		a.document(at(l.retention.version, drop(l.retention.key)))
	}
	if l.empty() {
		return nil, nil
	}
	r := &returner{leaving: l}
	if w.unexpired(l.retention.retentionDoc) {
		// Who succeeds a leaver as owner of the subscription has not been moved back.
		succeeds := w.touches(subscription(sub), roleOwner, who)
		r.restored = a.restores || (w.byDirectory(a) && !succeeds)
		r.restorable = !w.byDirectory(a)
	}
	l.roles = slices.DeleteFunc(l.roles, func(h held) bool {
		op, named := w.pending[engine.Relationship{Resource: h.on, Relation: h.role, Subject: who}]
		if named && op == store.Delete && h.role == roleOwner {
			r.vacated = append(r.vacated, h.on)
		}
		return named
	})
	return r, nil
}

// admit plans and reports what happens to the roles of returners. It follows depart, whose
// handovers it does not repeat.
func (w *licenseCount) admit(ctx context.Context, returners []*returner) error {
	if len(returners) == 0 {
		return nil
	}
	a := w.action
	var restored, cleared []*returner
	size := 0
	for _, r := range returners {
		if r.restored {
			restored = append(restored, r)
			continue
		}
		cleared = append(cleared, r)
		size += len(r.roles) + len(r.locks)
	}
	fits := size == 0 || (size <= clearedAtOnce && len(a.tx.Documents) < retainedAtOnce)
	successions, err := w.forfeit(ctx, returners)
	if err != nil {
		return err
	}
	w.tellReturns(a, restored, cleared, successions)
	deletions := slices.Concat(w.returnEffects(cleared), (&departures{successors: successions}).roleEffects(w.view))
	a.effects = slices.Concat(a.effects, w.returnEffects(restored), deletions)
	if !fits {
		a.returning = &leftBehind{who: cleared, successors: a.successors, effects: deletions}
	}
	return nil
}

// forfeit plans to delete the roles and check-outs that are not restored, and to hand over
// the workspaces that would have no active owner.
func (w *licenseCount) forfeit(ctx context.Context, returners []*returner) ([]*succession, error) {
	a := w.action
	successions, err := w.findHeirs(ctx, returners)
	if err != nil {
		return nil, err
	}
	for _, r := range returners {
		if r.restored {
			continue
		}
		for _, h := range r.roles {
			a.requireRelationship(h.on, h.role, r.who, true)
			a.relation(store.Delete, h.on, h.role, r.who)
		}
		for _, id := range r.locks {
			if err := w.unlock(a, id, r.who); err != nil {
				return nil, err
			}
		}
	}
	heirs := map[engine.Object]engine.Subject{}
	for _, s := range successions {
		for _, on := range s.workspaces {
			heirs[on] = subject(user(s.to), "")
		}
	}
	// Ownership replaces whatever else the action does with the heir's role.
	a.tx.Updates = slices.DeleteFunc(a.tx.Updates, func(u store.Update) bool {
		return heirs[u.Relationship.Resource] == u.Relationship.Subject
	})
	for _, s := range successions {
		for _, on := range s.workspaces {
			if err := w.handOver(a, on, heirs[on]); err != nil {
				return nil, err
			}
		}
	}
	return successions, nil
}

// findHeirs decides who gets the workspaces of which returners stop being the only owner.
func (w *licenseCount) findHeirs(ctx context.Context, returners []*returner) ([]*succession, error) {
	_, settled := w.action.planned()
	leaves := map[leaver]bool{}
	if d := w.action.departures; d != nil {
		for _, l := range d.leavers {
			leaves[l.leaver] = true
		}
	}
	var successions []*succession
	for _, r := range returners {
		var orphans []engine.Object
		for _, on := range r.disowned() {
			if settled[on] {
				continue
			}
			settled[on] = true
			owned, err := w.ownedBeside(ctx, w.action, r.sub, on, func(id string) bool {
				other := subject(user(id), "")
				return leaves[leaver{r.sub, other}] || w.touches(on, roleOwner, other) || w.touches(w.company(), "deactivated", other)
			})
			if err != nil {
				return nil, err
			}
			if !owned {
				orphans = append(orphans, on)
			}
		}
		if len(orphans) == 0 {
			continue
		}
		to, err := w.heirOf(r)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(successions, func(s *succession) bool { return s.sub == r.sub && s.to == to })
		if i < 0 {
			i = len(successions)
			successions = append(successions, &succession{sub: r.sub, to: to})
		}
		successions[i].workspaces = append(successions[i].workspaces, orphans...)
	}
	return successions, nil
}

// disowned returns the workspaces that a returner owns now, but not after the action.
func (r *returner) disowned() []engine.Object {
	all := slices.Clone(r.vacated)
	for _, h := range r.roles {
		if h.role == roleOwner && !r.restored {
			all = append(all, h.on)
		}
	}
	return all
}

// touches reports whether the action creates or deletes a relationship.
func (w *licenseCount) touches(on engine.Object, relation string, s engine.Subject) bool {
	_, planned := w.pending[engine.Relationship{Resource: on, Relation: relation, Subject: s}]
	return planned
}

// heirOf returns who gets a returner's workspaces. As when a retention expires, any owner of
// the subscription will do, so that an inclusion needs no successor.
func (w *licenseCount) heirOf(r *returner) (string, error) {
	sub := subscription(r.sub)
	present, err := w.holders(sub, roleOwner)
	if err != nil {
		return "", err
	}
	owners, err := w.within(sub, roleOwner, "user", "")
	if err != nil {
		return "", err
	}
	slices.Sort(owners)
	for _, id := range slices.Concat(w.action.successors, []string{r.retention.Successor, w.caller.User}, present, owners) {
		if !slices.Contains(owners, id) {
			continue
		}
		who := subject(user(id), "")
		deactivated, err := w.holds(w.company(), "deactivated", who)
		if err != nil {
			return "", err
		}
		if deactivated {
			continue
		}
		if !w.touches(sub, roleOwner, who) {
			w.action.requireRelationship(sub, roleOwner, who, true)
		}
		if !w.touches(w.company(), "deactivated", who) {
			w.action.requireRelationship(w.company(), "deactivated", who, false)
		}
		return id, nil
	}
	return "", ruleViolation("8", "%s has no active owner to take over the workspaces of %s; assign an owner first", w.called(sub), w.called(r.who.Object))
}

// leftBehind is the error for an action whose returners have more roles than it can delete.
type leftBehind struct {
	who        []*returner
	successors []string
	effects    []*portalv1.Effect // of the deletion, for the result of the action
}

func (*leftBehind) Error() string { return "roles from a previous membership are being deleted" }

// clearBeforeReturn deletes those roles in several transactions. It needs no permission: the
// action has been authorized.
func (p *Portal) clearBeforeReturn(ctx context.Context, behind *leftBehind) error {
	ctx = further(ctx)
	rest := behind.who
	return p.actUntilDone(ctx, func(v *view, a *action) error {
		v.followUp(a, clearing, v.company())
		a.successors = behind.successors
		var batch []*returner
		for i, room := 0, clearedAtOnce; i < len(rest) && room > 0; i++ {
			r, err := v.stillStored(a, rest[i], room)
			if err != nil {
				return err
			}
			if !r.empty() {
				batch = append(batch, r)
				room -= len(r.roles) + len(r.locks)
			}
		}
		a.unchanged = len(batch) == 0
		if a.unchanged {
			return nil
		}
		rest = rest[slices.IndexFunc(rest, func(r *returner) bool { return r.leaver == batch[0].leaver }):]
		successions, err := (&licenseCount{view: v, action: a}).forfeit(ctx, batch)
		if err != nil {
			return err
		}
		a.target = batch[0].who.Object
		a.sentence = "prepared an inclusion in " + v.called(subscription(batch[0].sub))
		v.tellReturns(a, nil, batch, successions)
		return nil
	})
}

// stillStored returns at most room of the roles and check-outs that were planned for deletion.
// There are none if another action has brought their holder back.
func (v *view) stillStored(a *action, planned *returner, room int) (*returner, error) {
	in, err := v.belongsTo(planned.sub, planned.who)
	if err != nil || in {
		return &returner{leaving: &leaving{}}, err
	}
	l, err := v.leaving(planned.leaver)
	if err != nil {
		return nil, err
	}
	doomed := map[engine.Object]bool{}
	for _, h := range planned.roles {
		doomed[h.on] = true
	}
	l.roles = slices.DeleteFunc(l.roles, func(h held) bool { return !doomed[h.on] })
	l.roles = l.roles[:min(len(l.roles), room)]
	l.locks = l.locks[:min(len(l.locks), room-len(l.roles))]
	if l.retention.version != 0 && !l.empty() {
		a.requireVersion(l.retention.key, l.retention.version) // conflicts with a return that restores them
	}
	return &returner{leaving: l, restorable: planned.restorable}, nil
}

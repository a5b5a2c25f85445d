package portal

import (
	"context"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/server/store"
)

// turnover plans the changes for users who drop out of subscriptions, and for those who
// come into one and still have roles there.
func (w *seating) turnover(ctx context.Context, subs []string) error {
	if len(subs) == 0 {
		return nil
	}
	leave, err := w.reached(ctx, store.Delete)
	if err != nil {
		return err
	}
	enter, err := w.reached(ctx, store.Create)
	if err != nil {
		return err
	}
	var leavers []leaver
	var returned []*leaving
	for _, sub := range subs {
		for _, who := range leave {
			in, err := w.stays(sub, who)
			if err != nil {
				return err
			}
			if in {
				continue
			}
			if was, err := w.belongsTo(sub, who); err != nil {
				return err
			} else if was {
				leavers = append(leavers, leaver{sub, who})
			}
		}
		for _, who := range enter {
			l, err := w.enters(sub, who)
			if err != nil {
				return err
			}
			if l != nil {
				returned = append(returned, l)
			}
		}
	}
	if err := w.depart(ctx, w.action, leavers); err != nil {
		return err
	}
	w.reportRestored(w.action, returned)
	return nil
}

// reached returns the users and groups that may drop out of subscriptions (op is Delete)
// or come into them (Create). For the first, it looks at groups as they are before the
// action; for the second, as they will be after it.
func (w *seating) reached(ctx context.Context, op store.Op) ([]engine.Subject, error) {
	at := w
	if op == store.Delete {
		at = &seating{view: w.view, action: &action{}}
	}
	var groups []string
	users := map[string]bool{}
	var out []engine.Subject
	for key, is := range w.pending {
		place := key.Relation == "participant" || key.Relation == "direct_member" || key.Relation == "holder"
		if !place || (is == store.Delete) != (op == store.Delete) {
			continue
		}
		switch key.Subject.Type {
		case "user":
			users[key.Subject.ID] = true
		case "group":
			groups = append(groups, key.Subject.ID)
			if key.Relation == "participant" {
				out = append(out, key.Subject)
			}
		case "job_title":
			holders, err := at.within(jobTitle(key.Subject.ID), "holder", "user", "")
			if err != nil {
				return nil, err
			}
			for _, id := range holders {
				users[id] = true
			}
		}
	}
	in, err := at.users(ctx, groups)
	if err != nil {
		return nil, err
	}
	for id := range in {
		users[id] = true
	}
	for id := range users {
		out = append(out, subject(user(id), ""))
	}
	slices.SortFunc(out, engine.Subject.Compare)
	return out, nil
}

// stays reports whether a user or group will be in a subscription after the action.
func (w *seating) stays(sub string, who engine.Subject) (bool, error) {
	if who.Type == "user" && w.grouped[sub][who.ID] {
		return true, nil
	}
	return w.holds(subscription(sub), "participant", who)
}

// enters handles a user or group that comes into a subscription and still has roles there.
// If the roles are retained, it returns them. Otherwise it adds their holder to
// action.returning, so that they are deleted first.
func (w *seating) enters(sub string, who engine.Subject) (*leaving, error) {
	in, err := w.stays(sub, who)
	if err != nil || !in {
		return nil, err
	}
	of := leaver{sub, who}
	l, err := w.leaving(of)
	if err != nil || l.empty() && l.retention.version == 0 {
		return nil, err
	}
	was, err := w.belongsTo(sub, who)
	if err != nil || was {
		return nil, err
	}
	if !l.empty() && !w.unexpired(l.retention.retentionDoc) {
		w.action.returning = append(w.action.returning, of)
		return nil, nil
	}
	w.action.document(at(l.retention.version, drop(l.retention.key)))
	l.roles = slices.DeleteFunc(l.roles, func(h held) bool { // the action may replace a retained role
		op, changed := w.pending[engine.Relationship{Resource: h.on, Relation: h.role, Subject: who}]
		return changed && op == store.Delete
	})
	if len(l.roles) == 0 {
		return nil, nil
	}
	return l, nil
}

// leftBehind is the error for an action that would include users who still have roles
// from an earlier time.
type leftBehind struct{ who []leaver }

func (*leftBehind) Error() string { return "roles from a previous membership are being deleted" }

// clearRest deletes the roles that did not fit into the transaction, or that it did not
// see. If that fails, the roles grant nothing, and are deleted when their holder is
// included again.
func (p *Portal) clearRest(ctx context.Context, a *action) {
	if a.departures == nil || len(a.departures.leavers) == 0 || a.name == clearing {
		return
	}
	leavers := make([]leaver, len(a.departures.leavers))
	for i, l := range a.departures.leavers {
		leavers[i] = l.leaver
	}
	if err := p.settleDepartures(ctx, leavers, a.successors); err != nil {
		p.log.Warn("roles of people who left a subscription could not be deleted yet; they grant nothing", "people", len(leavers), "error", err)
	}
}

package portal

import (
	"context"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

// turnover plans the changes for users who drop out of subscriptions, and for those who
// come into one and still have roles there.
func (w *licenseCount) turnover(ctx context.Context, subs []string) error {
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
	var returners []*returner
	for _, sub := range subs {
		for _, who := range leave {
			in, err := w.stays(sub, who)
			if err != nil {
				return err
			}
			if in {
				continue
			}
			was, err := w.belongsTo(sub, who)
			if err != nil {
				return err
			}
			if was {
				leavers = append(leavers, leaver{sub, who})
			}
		}
		for _, who := range enter {
			r, err := w.enters(sub, who)
			if err != nil {
				return err
			}
			if r != nil {
				returners = append(returners, r)
			}
		}
	}
	if err := w.depart(ctx, w.action, leavers); err != nil {
		return err
	}
	return w.admit(ctx, returners)
}

// reached returns the users and groups that may drop out of subscriptions (op is Delete)
// or come into them (Create). For the first, it looks at groups as they are before the
// action; for the second, as they will be after it.
func (w *licenseCount) reached(ctx context.Context, op store.Op) ([]engine.Subject, error) {
	at := w
	if op == store.Delete {
		at = &licenseCount{view: w.view, action: &action{}}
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
func (w *licenseCount) stays(sub string, who engine.Subject) (bool, error) {
	if who.Type == "user" && w.grouped[sub][who.ID] {
		return true, nil
	}
	return w.holds(subscription(sub), "participant", who)
}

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

package portal

import (
	"context"
	"maps"
)

// A user whom a directory has moved out of a subscription needs no free license when a
// directory brings them back in time (rule 19); their retentionDoc is the proof. Returns are
// counted before the new users of the same request, who need licenses as always.

// moved returns the users who have an unexpired retention in a subscription.
func (v *view) moved(ctx context.Context, sub string) (map[string]bool, error) {
	users := map[string]bool{}
	prefix := retentionKey(v.caller.Company, sub, "")
	for doc, err := range v.snap.Documents(ctx, prefix, "") {
		if err != nil {
			return nil, err
		}
		var d retentionDoc
		if err := decode(doc, &d); err != nil {
			return nil, err
		}
		if v.unexpired(d) {
			users[doc.Key[len(prefix):]] = true
		}
	}
	return users, nil
}

// countReturns counts the users whom a directory's action brings back. licensed are the active
// users of the subscription after it.
func (w *licenseCount) countReturns(ctx context.Context, sub string, licensed map[string]bool) (int, error) {
	if !w.byDirectory(w.action) {
		return 0, nil
	}
	moved, err := w.moved(ctx, sub)
	if err != nil {
		return 0, err
	}
	n := 0
	for id := range moved {
		if !licensed[id] {
			continue
		}
		was, err := w.belongsTo(sub, subject(user(id), ""))
		if err != nil {
			return 0, err
		}
		if !was {
			n++
		}
	}
	return n, nil
}

// countAwaited counts the active users whom later transactions of the request bring back.
func (w *licenseCount) countAwaited(sub string, licensed map[string]bool) (int, error) {
	n := 0
	for _, id := range w.action.awaited[sub] {
		if licensed[id] {
			continue
		}
		deactivated, err := w.holds(w.company(), "deactivated", subject(user(id), ""))
		if err != nil {
			return 0, err
		}
		if !deactivated {
			n++
		}
	}
	return n, nil
}

// rememberMoves gives a retentionDoc to the users whom a directory moves out without any role.
// It follows applyRetention, so that roles have the first claim on the size of the transaction.
func (v *view) rememberMoves(a *action) error {
	if a.name == clearing || !v.byDirectory(a) {
		return nil
	}
	for _, l := range a.departures.leavers {
		if l.who.Type != "user" || l.retains || len(l.roles) > 0 || len(a.tx.Documents) >= retainedAtOnce {
			continue
		}
		deleted, err := v.deleted(l.who.ID)
		if err != nil {
			return err
		}
		// Otherwise, a move around the first activation would avoid its need for a license.
		unlicensed, err := v.neverActive(l.who.ID)
		if err != nil {
			return err
		}
		if !deleted && !unlicensed {
			a.retain(l, retentionDoc{Expires: v.engine.Now.Add(roleRetention)})
		}
	}
	return nil
}

// movedUsers returns the users who have an unexpired retention in any subscription.
func (v *view) movedUsers(ctx context.Context) (map[string]bool, error) {
	subs, err := v.subscriptionsOf(v.caller.Company)
	if err != nil {
		return nil, err
	}
	all := map[string]bool{}
	for _, sub := range subs {
		moved, err := v.moved(ctx, sub)
		if err != nil {
			return nil, err
		}
		maps.Copy(all, moved)
	}
	return all, nil
}

package portal

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

// A deletion is unfinished if it was interrupted, or if it was made by version 0.2.0,
// which only hid the user or group from the directory.

// deletionsRetry is how soon a failed deletion or a change of leader is noticed.
const deletionsRetry = 5 * time.Second

// watchDeletions finishes deletions at startup, when this member becomes the leader, and
// whenever deletionsDue is set.
func (p *Portal) watchDeletions() {
	tick := time.NewTicker(deletionsRetry)
	defer tick.Stop()
	p.deletionsDue.Store(true)
	for led := false; ; {
		leads := p.Leads()
		if p.deletionsDue.Swap(false) || (leads && !led) {
			if err := p.finishDeletions(p.ctx); err != nil && p.ctx.Err() == nil {
				p.log.Warn("deleted users, deleted groups or expired roles could not be cleaned up; retrying", "error", err)
				p.deletionsDue.Store(true)
			}
		}
		led = leads
		select {
		case <-tick.C:
		case <-p.ctx.Done():
			return
		}
	}
}

// finishDeletions finishes the deletions of all companies, and clears their expired roles.
func (p *Portal) finishDeletions(ctx context.Context) error {
	v, err := p.newest(ctx)
	if err != nil {
		return err
	}
	defer v.close()
	var failures []error
	seen := map[string]bool{}
	for r, err := range v.snap.Relationships(ctx, store.Filter{ResourceType: "company", Relation: "administrator"}, nil) {
		if err != nil {
			return err
		}
		of := r.Resource.ID
		if seen[of] {
			continue
		}
		seen[of] = true
		failures = append(failures, v.expireRetentions(ctx, of))
		unfinished, err := v.unfinishedDeletions(ctx, of)
		failures = append(failures, err)
		for _, o := range unfinished {
			if err := p.finishDeletion(WithCaller(ctx, &Caller{Company: of}), o); err != nil {
				failures = append(failures, fmt.Errorf("%s: %w", o, err))
			}
		}
	}
	return errors.Join(failures...)
}

// unfinishedDeletions returns the removed users and groups of a company that may still
// hold something.
func (v *view) unfinishedDeletions(ctx context.Context, of string) ([]engine.Object, error) {
	var out []engine.Object
	for _, prefix := range []string{userKey(of, ""), groupKey(of, "")} {
		for doc, err := range v.snap.Documents(ctx, prefix, "") {
			var d struct{ Removed bool }
			if err == nil {
				err = decode(doc, &d)
			}
			_, kind, id := splitKey(doc.Key)
			unfinished := d.Removed
			if err == nil && unfinished && kind == "user" {
				unfinished, err = v.has(company(of), "pool_user", subject(user(id), ""))
			}
			if err != nil {
				return nil, err
			}
			if unfinished {
				out = append(out, engine.Object{Type: kind, ID: id})
			}
		}
	}
	return out, nil
}

// finishDeletion deletes a user or group if it is marked as removed. In 0.2.0 an
// administrator could reactivate such a user or refill such a group. Those are in use, so
// they lose the mark instead.
func (p *Portal) finishDeletion(ctx context.Context, o engine.Object) error {
	var removed, inUse bool
	_, err := p.act(ctx, func(v *view, a *action) (err error) {
		v.followUp(a, o.Type+".edit", o)
		a.sentence = fmt.Sprintf("made %s visible to the directory again", v.called(o))
		if o.Type == "user" {
			removed, inUse, err = v.planUnhideUser(a, o.ID)
		} else {
			removed, inUse, err = v.planUnhideGroup(a, o.ID)
		}
		a.unchanged = !removed || !inUse
		return err
	})
	switch {
	case err != nil || !removed || inUse:
		return err
	case o.Type == "user":
		return p.deleteUser(ctx, o.ID)
	}
	return p.deleteGroup(ctx, o.ID)
}

func (v *view) planUnhideUser(a *action, id string) (removed, inUse bool, err error) {
	var d userDoc
	version, err := v.document(userKey(v.caller.Company, id), &d)
	if err != nil || !d.Removed {
		return false, false, err
	}
	d.Removed = false
	a.document(at(version, put(userKey(v.caller.Company, id), d)))
	inUse, err = v.active(id)
	return true, inUse, err
}

func (v *view) planUnhideGroup(a *action, id string) (removed, inUse bool, err error) {
	var d groupDoc
	version, err := v.document(groupKey(v.caller.Company, id), &d)
	if err != nil || !d.Removed {
		return false, false, err
	}
	d.Removed = false
	a.document(at(version, put(groupKey(v.caller.Company, id), d)))
	members, err := v.directoryMembers(id)
	return true, len(members) > 0, err
}

// freeClaims finishes the deletion of users and groups that still hold the claims with
// these keys, so that a directory need not wait for watchDeletions.
func (p *Portal) freeClaims(ctx context.Context, keys ...string) error {
	v, err := p.newest(ctx)
	if err != nil {
		return err
	}
	defer v.close()
	for _, key := range keys {
		var holder struct{ User, Group string }
		_, err := v.document(key, &holder)
		if err == nil && holder.User != "" {
			err = p.finishDeletion(ctx, user(holder.User))
		} else if err == nil && holder.Group != "" {
			err = p.finishDeletion(ctx, group(holder.Group))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

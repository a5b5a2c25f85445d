package portal

import (
	"context"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// A directory moves a user in several requests, and may send the removal first. So a user
// who drops out of a subscription through SCIM or an import retains their workspace roles
// for a time (rule 8). The roles stay stored and grant nothing, because the schema requires
// membership of the subscription. Check-outs are released at once: they block other editors.
//
// Only an unexpired retentionDoc lets stored roles take effect again; leaver_returns.go
// says when they do. Returning and clearing both write it at the version that they read, so
// only one of them succeeds. Version 0.5.0 left the document behind when it included a user and
// cleared their roles. A user without roles gets the document too; see subscription_license_returns.go.

// roleRetention is how long a user has to return.
const roleRetention = 7 * 24 * time.Hour

// retainedAtOnce keeps the removal of a very large nested group within the size limit of a
// transaction. Further leavers lose their roles at once, because a revocation must not fail.
const retainedAtOnce = 10_000

func retentionPrefix(company string) string { return companyPrefix(company) + "retained/" }

func retentionKey(company, sub, userID string) string {
	return retentionPrefix(company) + sub + "/" + userID
}

// retentionDoc exists from a move until the user returns, or until it has expired or been
// ended and the last role is cleared.
type retentionDoc struct {
	Expires   time.Time `json:"expires,omitzero"`    // zero: clearing has begun
	Successor string    `json:"successor,omitempty"` // preferred new owner of the user's workspaces
}

// retention is a retentionDoc as it was read.
type retention struct {
	retentionDoc
	key     string
	version store.Revision // 0: there is no document
}

func (v *view) retentionOf(of leaver) (retention, error) {
	if of.who.Type != "user" {
		return retention{}, nil
	}
	r := retention{key: retentionKey(v.caller.Company, of.sub, of.who.ID)}
	var err error
	r.version, err = v.document(r.key, &r.retentionDoc)
	return r, err
}

// unexpired uses the confirmed time, so that a clock that jumps forward deletes no roles.
func (v *view) unexpired(d retentionDoc) bool {
	return !d.Expires.IsZero() && v.portal.ConfirmedTime(v.engine.Now).Before(d.Expires)
}

// applyRetention exempts a leaver's roles from clearing if the action is a move, or
// completes one.
func (v *view) applyRetention(ctx context.Context, a *action, l *leaving) error {
	if a.name == clearing {
		if v.unexpired(l.retention.retentionDoc) {
			l.retainRoles()
		}
		return nil
	}
	move := a.imported || (v.caller.Scim != "" && len(a.tx.Documents) < retainedAtOnce)
	if !move || l.who.Type != "user" || len(l.roles) == 0 {
		return nil
	}
	deleted, err := v.deleted(l.who.ID)
	if err != nil || deleted {
		return err
	}
	d := retentionDoc{Expires: v.engine.Now.Add(roleRetention)}
	if a.imported && slices.ContainsFunc(l.roles, func(h held) bool { return h.role == roleOwner }) {
		d.Successor, err = v.successorIn(ctx, &action{successors: a.successors}, l.sub, nil)
		if err != nil {
			return err
		}
	}
	a.retain(l, d)
	return nil
}

// retain plans the retention of a leaver.
func (a *action) retain(l *leaving, d retentionDoc) {
	l.retention.retentionDoc = d
	a.document(at(l.retention.version, put(l.retention.key, d)))
	l.retainRoles()
}

func (l *leaving) retainRoles() {
	l.retains = true
	l.retained = l.roles
	l.roles = nil
}

// endRetention plans that a leaver's roles can no longer come back. Unless the action clears
// them all, the document stays, so that expireRetentions finds the rest after a crash.
func (a *action) endRetention(l *leaving, clearsAll bool) {
	r := l.retention
	switch {
	case r.version == 0 || l.retains:
	case clearsAll:
		a.document(at(r.version, drop(r.key)))
	case !r.Expires.IsZero():
		a.document(at(r.version, put(r.key, retentionDoc{Successor: r.Successor})))
	}
}

// preferredSuccessors returns the successor chosen at the time of a move, unless that user
// has been deleted since.
func (v *view) preferredSuccessors(r retention) ([]string, error) {
	if r.Successor == "" {
		return nil, nil
	}
	deleted, err := v.deleted(r.Successor)
	if err != nil || deleted {
		return nil, err
	}
	return []string{r.Successor}, nil
}

// retainedRoles counts the roles that leavers retain.
func (d *departures) retainedRoles() int {
	n := 0
	for _, l := range d.leavers {
		n += len(l.retained)
	}
	return n
}

// retentionEffects describes the retained roles.
func (d *departures) retentionEffects() []*portalv1.Effect {
	n := d.retainedRoles()
	if n == 0 {
		return nil
	}
	return []*portalv1.Effect{{Kind: "role_lost", Sentence: humanize.Irregular(n, "role is", "roles are") +
		" retained for seven days without access. Unless the users return, their roles are then cleared and their workspaces handed over."}}
}

package portal

import (
	"slices"
	"time"

	"github.com/pemba-authz/pemba/internal/format/normalize"
	"github.com/pemba-authz/pemba/internal/store"
)

// An account belongs to one person (rule 5), but directories and files find it by an address,
// which may be given to a new hire. So each deactivation records who left and when, and SCIM
// and imports are judged against that record.
//
// A missing or outdated record never restores more. Version 0.6.0 neither wrote nor deleted
// it: the time is then unknown, or that of an earlier deactivation.

// briefAbsence is how long a deactivation can be undone completely by SCIM or an import, and
// how long they cannot change the user's identity after a reactivation.
const briefAbsence = 7 * 24 * time.Hour

// clockTolerance is how far the clock of the member that deactivated a user may be ahead.
const clockTolerance = time.Minute

func absenceKey(company, id string) string { return companyPrefix(company) + "absence/" + id }

// absenceDoc exists from a deactivation until an administrator activates or deletes the user.
type absenceDoc struct {
	Since     time.Time `json:"since,omitzero"`     // zero: unknown, or the user has returned
	Confirmed time.Time `json:"confirmed,omitzero"` // Since by the confirmed time
	Returned  time.Time `json:"returned,omitzero"`  // when SCIM or an import reactivated the user

	formerIdentity
}

// formerIdentity is who a user was at the deactivation. It has digests, because an erasure by
// version 0.6.0 left the document. Version 0.7.0 wrote only Name.
type formerIdentity struct {
	Name       string `json:"name"` // the given name
	ExternalID string `json:"external_id,omitempty"`
	Address    string `json:"address,omitempty"`
	UserName   string `json:"user_name,omitempty"`

	// Uncertain means that an administrator may have freed an earlier address for another person.
	Uncertain bool `json:"uncertain,omitempty"`
}

// absence is an absenceDoc as it was read.
type absence struct {
	absenceDoc
	id      string
	user    userDoc // before the action
	key     string
	version store.Revision // 0: nothing is stored, and the user's current identity is assumed

	completed bool // version 0.7.0 wrote it, so all but the name is assumed
}

func (v *view) absenceOf(id string) (*absence, error) {
	b := &absence{id: id, key: absenceKey(v.caller.Company, id)}
	edited, err := v.document(userKey(v.caller.Company, id), &b.user)
	if err != nil {
		return nil, err
	}
	b.version, err = v.document(b.key, &b.absenceDoc)
	if b.version == 0 {
		b.absenceDoc = b.currentIdentity()
	}
	if b.Address == "" {
		name := b.Name
		b.formerIdentity = b.currentIdentity().formerIdentity
		b.Name = name
		b.completed = true
	}
	if b.version == 0 || b.completed {
		// Equal revisions count as an edit, because a restore renumbers the documents. It writes
		// them in key order, so the user gets the revision of this record or a later one.
		b.Uncertain = edited >= b.version
	}
	return b, err
}

func (b *absence) currentIdentity() absenceDoc {
	return absenceDoc{formerIdentity: formerIdentity{
		Name:       b.digest(b.user.GivenName),
		ExternalID: b.digest(b.user.ExternalID),
		Address:    b.digest(b.user.Email),
		UserName:   b.digest(b.user.userName()),
	}}
}

func (b *absence) digest(text string) string {
	return hashSecret(b.id + "\x00" + normalize.Fold(text))
}

// leftAs reports whether the user had a given name when they were deactivated.
func (b *absence) leftAs(givenName string) bool { return b.Name == b.digest(givenName) }

// justReturned reports whether SCIM or an import reactivated the user recently, and no
// administrator has confirmed it.
func (b *absence) justReturned(now time.Time) bool {
	return !b.Returned.IsZero() && now.Sub(b.Returned) <= briefAbsence
}

// sameName ignores case and accents, in which directories and files often differ.
func sameName(a, b string) bool { return normalize.Fold(a) == normalize.Fold(b) }

// beginAbsence plans the record of a deactivation. The write is unconditional, so that nothing
// can delay the deactivation.
func (v *view) beginAbsence(a *action, id string) error {
	b, err := v.absenceOf(id)
	if err != nil {
		return err
	}
	d := b.currentIdentity()
	d.Since = v.engine.Now
	d.Confirmed = v.portal.ConfirmedTime(v.engine.Now)
	if b.justReturned(d.Since) && d.ExternalID == b.ExternalID { // the return may have been meant for another person
		d.Uncertain = b.Uncertain || d.Address != b.Address
	}
	a.document(put(b.key, d))
	return nil
}

// forget removes the planned updates of a document, which a transaction may update only once.
func (a *action) forget(key string) {
	a.tx.Documents = slices.DeleteFunc(a.tx.Documents, func(u store.DocumentUpdate) bool { return u.Key == key })
}

// keepIdentity plans to record who a deactivated user is before SCIM or an import changes them,
// unless that is recorded already.
func (b *absence) keepIdentity(a *action) {
	if b.version == 0 || b.completed {
		a.document(at(b.version, put(b.key, b.absenceDoc)))
	}
}

// acceptEdit plans that a given name which an administrator entered is that of the same person. It
// also records the former address, which the administrator may be freeing for another person.
func (v *view) acceptEdit(a *action, id string, c *userChange) error {
	b, err := v.absenceOf(id)
	if err != nil {
		return err
	}
	if active, err := v.active(id); err != nil || (active && b.version == 0) {
		return err
	}
	if c.given != nil && *c.given != b.user.GivenName {
		b.Name = b.digest(*c.given)
	}
	a.document(at(b.version, put(b.key, b.absenceDoc)))
	return nil
}

// lapse says why a deactivation can no longer be undone completely; "": it can.
//
// Both clocks must agree that it was brief. The confirmed time alone lags after a downtime, and
// the node's clock alone may have been ahead at the deactivation. Either would let a leaver in.
func (v *view) lapse(b *absence) string {
	now := v.engine.Now
	switch {
	case b.Since.IsZero(), b.Since.Sub(now) > clockTolerance:
		return "the time of the deactivation is unknown"
	case now.Sub(b.Since) > briefAbsence, v.portal.ConfirmedTime(now).Sub(b.Confirmed) > briefAbsence:
		return "the deactivation lasted more than seven days"
	}
	return ""
}

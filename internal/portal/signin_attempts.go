package portal

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

const attemptsPrefix = DocumentPrefix + "attempts/"

// attemptsKey is where failed attempts to sign in with an address are counted. Unknown
// addresses are counted too, so that a lockout does not reveal which ones exist.
func attemptsKey(email string) string {
	sum := sha256.Sum256([]byte(strings.ToLower(email)))
	return attemptsPrefix + hex.EncodeToString(sum[:])
}

// attemptsDoc counts the failed attempts of an address (rule 18).
type attemptsDoc struct {
	Count uint32    `json:"count"`
	Last  time.Time `json:"last"`
	Until time.Time `json:"until,omitzero"` // end of the lockout
}

// locked returns how much longer an address is locked out.
func (d *attemptsDoc) locked(now time.Time) time.Duration { return max(0, d.Until.Sub(now)) }

// failed counts one more failure.
func (d *attemptsDoc) failed(now time.Time, policies *policiesDoc) {
	if now.Sub(d.Last) >= policies.forget() {
		d.Count = 0
	}
	d.Count++
	d.Last = now
	if d.Count >= policies.Failures {
		d.Count = 0
		d.Until = now.Add(policies.lockout())
	}
}

// lockedOut refuses any further attempt for now.
func lockedOut(wait time.Duration) error {
	minutes := (wait + time.Minute - 1) / time.Minute
	return &Error{Code: Locked, RetryAfter: wait, Msg: fmt.Sprintf("too many failed attempts for this address; try again in %d min", minutes)}
}

// attempts returns the failed attempts of an address.
func (v *view) attempts(email string) (*attemptsDoc, store.Revision, error) {
	var d attemptsDoc
	version, err := v.document(attemptsKey(email), &d)
	return &d, version, err
}

// fail counts a failed attempt to sign in with an address. If the address was locked out
// in the meantime, it returns that refusal: the attempt must not reveal whether the
// password was right.
func (p *Portal) fail(ctx context.Context, email string, policies *policiesDoc) error {
	for range tries {
		again, err := p.tryFail(ctx, email, policies)
		if !again {
			return err
		}
	}
	return conflict("too many simultaneous attempts for this address; try again")
}

func (p *Portal) tryFail(ctx context.Context, email string, policies *policiesDoc) (again bool, err error) {
	v, err := p.readAt(ctx, replica.Consistency{Mode: replica.FullyConsistent})
	if err != nil {
		return false, err
	}
	defer v.close()
	d, version, err := v.attempts(email)
	if err != nil {
		return false, err
	}
	if wait := d.locked(v.engine.Now); wait > 0 {
		return false, lockedOut(wait)
	}
	d.failed(v.engine.Now, policies)
	tx := store.Transaction{Actor: "portal", Documents: []store.DocumentUpdate{at(version, putSealed(attemptsKey(email), d))}}
	_, err = p.replica.Propose(ctx, replica.Proposal{Tx: tx, RequestID: v.caller.RequestID})
	return overtaken(err), err
}

// strangerPolicies returns the policies that apply to failed attempts with unknown
// addresses. It chooses a company by the domain of the address, always the same one, so
// that the number of attempts allowed does not reveal who exists.
func (p *Portal) strangerPolicies(ctx context.Context, email string) (*policiesDoc, error) {
	l, err := p.list(ctx)
	if err != nil {
		return nil, err
	}
	defer l.close()
	ids := make([]string, 0, len(l.listIndex.companies))
	for id := range l.listIndex.companies {
		ids = append(ids, id)
	}
	if len(ids) == 0 {
		return defaultPolicies, nil
	}
	slices.Sort(ids)
	sum := sha256.Sum256([]byte(domainOf(email)))
	policies, _, err := l.policies(ids[int(sum[0])%len(ids)])
	return policies, err
}

// domainOf returns the part of an address after the @, in lower case.
func domainOf(email string) string {
	return strings.ToLower(email[strings.LastIndexByte(email, '@')+1:])
}

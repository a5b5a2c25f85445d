package portal

import (
	"context"
	"strings"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

const sweepBatch = 500 // documents in one transaction

// over decides for each kind of temporary document whether it has expired.
var over = []struct {
	prefix string
	is     func(v *view, doc store.Document) (bool, error)
}{
	{attemptsPrefix, func(v *view, doc store.Document) (bool, error) {
		var d attemptsDoc
		err := decode(doc, &d)
		now := v.engine.Now
		return d.locked(now) == 0 && now.Sub(d.Last) > maxForget, err
	}},
	{linkPrefix, func(v *view, doc store.Document) (bool, error) {
		var d linkDoc
		if err := decode(doc, &d); err != nil {
			return false, err
		}
		var u userLinkDoc
		version, err := v.document(userLinkKey(d.Company, d.User), &u)
		return version == 0 || !v.engine.Now.Before(u.Expires), err
	}},
	{attemptPrefix, func(v *view, doc store.Document) (bool, error) {
		var d attemptDoc
		err := decode(doc, &d)
		return v.engine.Now.Sub(d.Begun) > attemptTime, err
	}},
	{ticketPrefix, func(v *view, doc store.Document) (bool, error) {
		var d ticketDoc
		err := decode(doc, &d)
		return v.engine.Now.Sub(d.Begun) > factorTime, err
	}},
	{repeatPrefix, func(v *view, doc store.Document) (bool, error) {
		var d repeatDoc
		err := decode(doc, &d)
		return v.engine.Now.Sub(d.At) > repeatTime, err
	}},
	{authTimePrefix, authTimeExpired},
	{identityPrefix, func(v *view, doc store.Document) (bool, error) {
		parts := strings.Split(doc.Key[len(identityPrefix):], "/") // company, authenticator, ...
		if len(parts) < 2 {
			return true, nil
		}
		_, there, err := v.snap.Document(authenticatorKey(parts[0], parts[1]))
		return !there, err
	}},
}

// Sweep deletes what has expired: failed attempts, links, abandoned sign-ins and
// remembered calls, and also the identities of deleted authenticators. Any member may
// call it at any time.
func (p *Portal) Sweep(ctx context.Context) error {
	v, err := p.readAt(ctx, replica.Consistency{Mode: replica.MinimizeLatency})
	if err != nil {
		return err
	}
	defer v.close()
	v.engine.Now = p.ConfirmedTime(v.engine.Now)
	var gone []store.DocumentUpdate
	for _, kind := range over {
		for doc, err := range v.snap.Documents(ctx, kind.prefix, "") {
			if err != nil {
				return err
			}
			ended, err := kind.is(v, doc)
			if err != nil {
				return err
			}
			if ended {
				gone = append(gone, at(doc.Version, store.DocumentUpdate{Key: doc.Key}))
			}
		}
	}
	for len(gone) > 0 {
		n := min(len(gone), sweepBatch)
		_, err := p.replica.Propose(ctx, replica.Proposal{Tx: store.Transaction{Actor: "portal", Documents: gone[:n]}})
		if err != nil && !overtaken(err) { // documents that have changed since are left to the next run
			return err
		}
		gone = gone[n:]
	}
	return nil
}

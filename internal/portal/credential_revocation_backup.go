package portal

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"

	"github.com/pemba-authz/pemba/internal/portal/session"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

var errRevoked = errors.New("the credential is older than its marker")

// Revoked reports whether a sealed document is a credential that a marker has ended. A backup
// must leave it out: a restore assigns new versions in the order of keys, which would make it
// valid again.
func Revoked(ctx context.Context, snap *replica.Snapshot, doc store.Document) (bool, error) {
	var of struct{ Company, User string }
	if !strings.HasPrefix(doc.Key, DocumentPrefix) || json.Unmarshal(doc.Value, &of) != nil || of.Company == "" {
		return false, nil
	}
	v := &view{snap: snap, caller: &Caller{Company: of.Company}}
	err := v.documentUnrevoked(ctx, doc, of.User)
	if errors.Is(err, errRevoked) || errors.Is(err, ErrEnded) {
		return true, nil
	}
	return false, err
}

func (v *view) documentUnrevoked(ctx context.Context, doc store.Document, userID string) error {
	company := v.caller.Company
	unrevoked := func(holder string, kind credentialKind, issued store.Revision) error {
		return v.unrevoked(nil, revokedKey(company, holder, kind), issued, errRevoked)
	}
	switch id := doc.Key[strings.LastIndexByte(doc.Key, '/')+1:]; doc.Key {
	case ticketPrefix + id:
		return unrevoked(userID, credTickets, doc.Version)
	case linkKey(id):
		var link userLinkDoc
		version, err := v.document(userLinkKey(company, userID), &link)
		return cmp.Or(err, unrevoked(userID, credLinks, version), unrevoked(link.Issuer, credDelegated, version))
	case scimSecretKey(id):
		var token scimTokenDoc
		version, err := v.document(scimTokenKey(company, id), &token)
		if err != nil {
			return err
		}
		creator, err := v.scimCreator(ctx, id, &token, version)
		return cmp.Or(err, unrevoked(creator, credDelegated, version))
	default:
		s, err := session.Get(v.snap, id)
		if err != nil || s == nil || s.Unchanged().Key != doc.Key {
			return err
		}
		return v.sessionUnrevoked(nil, s)
	}
}

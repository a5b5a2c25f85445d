package portal

import (
	"cmp"
	"context"
	_ "embed"
	"slices"
	"sync"

	"github.com/pemba-authz/pemba/internal/portal/session"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// Documents of earlier releases are not converted. What they lack is derived when they are read.

//go:embed schema_0.1.0.zed
var firstSchema string

//go:embed schema_0.11.0.zed
var secondSchema string // since 0.2.0

// released returns every schema that a release has installed, the current one first. When Schema
// changes, its predecessor must be added, or an installation without a company cannot be upgraded.
var released = sync.OnceValue(func() []*schema.Schema {
	return []*schema.Schema{compiled(), mustCompile(secondSchema), mustCompile(firstSchema)}
})

// presumePasswordOnly is passwordOnly for machine tokens of version 0.2.0, which do not record the
// sign-in: a factor counts if it is older than the token.
func (v *view) presumePasswordOnly(s *session.Session) (bool, error) {
	_, password, err := v.password(s.Company, s.User)
	if err != nil || password == 0 {
		return false, err
	}
	d, _, err := v.factors(s.Company, s.User)
	older := (d.Secret != "" && d.Since.Before(s.Begun)) || slices.ContainsFunc(d.Passkeys, func(k passkeyDoc) bool { return k.Made.Before(s.Begun) })
	return !older, err
}

// scimCreator returns who created a token of the caller's company. Version 0.2.0 recorded
// that only in the audit log, at the revision of the token's document. If that record has
// expired, the successor is assumed, who is the creator by default.
func (v *view) scimCreator(ctx context.Context, id string, d *scimTokenDoc, created store.Revision) (string, error) {
	if d.Creator != "" {
		return d.Creator, nil
	}
	creator := d.Successor
	state, _, err := v.snap.Chain(auditChain(v.caller.Company))
	for low, high := state.First, state.Next; err == nil && low < high; {
		middle := low + (high-low)/2
		early := false
		err = v.auditEntries(ctx, middle+1, func(e *auditEntry) bool {
			if e.doc.Action == "scim.token.create" && e.doc.Target == scimToken(id).String() {
				creator = e.doc.Actor
			}
			early = e.Revision < created
			return false
		})
		if early {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return creator, err
}

// firstIssuerKey is written when an issuer first changes. It gives the issuer of the links
// that record none, which version 0.7.0 and earlier wrote.
func firstIssuerKey(by *authenticator) string {
	return identityPrefix + by.company + "/" + by.id + "/first-issuer"
}

type firstIssuerDoc struct {
	Issuer string `json:"issuer"`
}

// linkIssuer returns the issuer at which a user's link was made.
func (v *view) linkIssuer(by *authenticator, link identityDoc) (string, error) {
	if link.Issuer != "" {
		return link.Issuer, nil
	}
	var first firstIssuerDoc
	_, err := v.document(firstIssuerKey(by), &first)
	return cmp.Or(first.Issuer, by.Issuer), err
}

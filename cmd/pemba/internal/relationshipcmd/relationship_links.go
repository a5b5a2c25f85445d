package relationshipcmd

import (
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// linkFlags are the relations that connect a tenant with its objects.
type linkFlags struct {
	parents []string // --cascade
	owns    []string
}

func (f linkFlags) isEmpty() bool { return len(f.parents)+len(f.owns) == 0 }

// from leaves Relations empty if there is --owns. A server that would ignore Owns then refuses the call.
func (f linkFlags) from(root engine.Object) *pembav1.Cascade {
	if len(f.owns) == 0 {
		return &pembav1.Cascade{Object: relproto.Object(root), Relations: f.parents}
	}
	return &pembav1.Cascade{Object: relproto.Object(root), Parents: f.parents, Owns: f.owns}
}

// noteOwnership shows what --owns has reached, and where it may be missing.
func noteOwnership(a *cli.App, o *pembav1.Ownership) {
	if len(o.GetOwned()) > 0 {
		a.Note("owned through --owns: %s", objectCounts(o.Owned))
	}
	if len(o.GetShared()) > 0 {
		a.Note("shared, and so left out, because they are linked to objects outside the tenant: %s, such as", objectCounts(o.Shared))
	}
	for _, r := range o.GetSharedBy() {
		a.Note("  %s, which is %s of %s", cli.ObjectOf(r.GetSubject().GetObject()), r.Relation, cli.ObjectOf(r.GetResource()))
	}
	noteGroups(a, "no --owns follows these links, although only the tenant refers to their subjects (up to 100 of each kind):", o.GetUnowned())
	for _, g := range o.GetUnowned() {
		a.Note("if the subjects of %[1]s belong to the tenant, add --owns %[1]s; first check that they are not meant for all tenants", g.Relation)
	}
}

// adviseCascade names the flag that would follow links to a cascade's objects. A relation that the
// cascade names leads from an object with another parent.
func adviseCascade(a *cli.App, c *pembav1.Cascade, relation string, links []*v1.Relationship) {
	isNamed := slices.Contains(slices.Concat(c.Relations, c.Parents, c.Owns), relation)
	i := slices.IndexFunc(links, func(r *v1.Relationship) bool { return mayLeadToParent(c, r) })
	if isNamed || i < 0 {
		return
	}
	link := links[i]
	parentType := link.GetSubject().GetObject().GetObjectType()
	if parentType == c.GetObject().GetObjectType() {
		a.Note("if the resources of %[1]s belong to its subjects, add --cascade %[1]s", relation)
		return
	}
	// The subjects may be the tenant's users, with grants in other tenants.
	a.Note("warning: following %[1]s reaches other tenants' objects if it is a grant; only if each %[2]s belongs to the %[3]s that is its %[4]s, add --cascade %[1]s",
		relation, link.GetResource().GetObjectType(), parentType, link.GetRelation())
}

// mayLeadToParent rules out a grant to a userset, and another tenant's link to an object below the
// root, such as org:other#member@user:bo. Following that link would delete the other tenant.
func mayLeadToParent(c *pembav1.Cascade, link *v1.Relationship) bool {
	if link.GetSubject().GetOptionalRelation() != "" {
		return false
	}
	tenantType := c.GetObject().GetObjectType()
	return link.GetResource().GetObjectType() != tenantType || link.GetSubject().GetObject().GetObjectType() == tenantType
}

type ownershipJSON struct {
	Owned    map[string]uint64 `json:"owned,omitempty"`  // by type
	Shared   map[string]uint64 `json:"shared,omitempty"` // likewise
	SharedBy []string          `json:"shared_by,omitempty"`
	Unowned  []groupJSON       `json:"unowned,omitempty"`
}

// ownershipData returns nil if there is nothing to report.
func ownershipData(o *pembav1.Ownership) *ownershipJSON {
	if len(o.GetOwned())+len(o.GetShared())+len(o.GetUnowned()) == 0 {
		return nil
	}
	j := &ownershipJSON{Owned: o.Owned, Shared: o.Shared, Unowned: groupsData(o.Unowned)}
	for _, r := range o.SharedBy {
		j.SharedBy = append(j.SharedBy, cli.RelationshipFrom(r).String())
	}
	return j
}

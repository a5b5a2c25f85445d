package largechange

import (
	"cmp"
	"context"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/change/cascade"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/store"
)

// The memory for an entry of tenantHistory.objects, and for a link and a version in it, besides their ids.
const (
	pastObjectBytes  = 256
	pastLinkBytes    = 128
	pastVersionBytes = 64
)

// tenantHistory has the objects to which a tenant's links have led at any retained revision. It is
// read from their stored versions, so other tenants' changes cost nothing.
type tenantHistory struct {
	tenant  *Tenant // as it is now
	snap    *store.Snapshot
	filters []store.Filter

	objects  map[engine.Object]*pastObject
	todo     []engine.Object
	lastLink engine.Relationship // of addLink
	spare    int                 // bytes of memory; once it is negative, nothing more is recorded
}

type pastObject struct {
	parents []pastLink       // also to owners, and to other tenants
	changed []store.Revision // in which a match of the filters had it as its resource
}

type pastLink struct {
	parent   engine.Object
	versions []linkVersion // the newest first
}

type linkVersion struct {
	revision store.Revision
	removed  bool
}

func (l *pastLink) existsAt(rev store.Revision) bool {
	i := slices.IndexFunc(l.versions, func(v linkVersion) bool { return v.revision <= rev })
	return i >= 0 && !l.versions[i].removed
}

// TenantChanges returns, for each revision, the objects of a tenant on which it changed a match of
// some filters. An object counts if it belonged to the tenant just before or after that revision.
// While it has no parent, as when its grants are written first, it counts for any that it ever had.
// The caller must have a turn of long work.
func (s *Runner) TenantChanges(ctx context.Context, v *backend.ReadView, c Cascade, filters []store.Filter) (map[store.Revision][]engine.Object, error) {
	t, err := s.findUnchecked(ctx, v, c)
	if err != nil {
		return nil, err
	}
	defer t.Close()
	h := &tenantHistory{tenant: t, snap: v.Snap.Snapshot, filters: filters, objects: map[engine.Object]*pastObject{}, spare: s.requestMemory()}
	h.reach(t.Root)
	for ; len(h.todo) > 0; h.todo = h.todo[1:] {
		if err := cmp.Or(h.read(ctx, h.todo[0]), backend.Pause(ctx), t.Err()); err != nil {
			return nil, err
		}
		if h.spare < 0 {
			return nil, s.tenantTooLarge()
		}
	}
	hasHistory := len(h.objects) > 1 || len(h.objects[t.Root].changed) > 0
	isDeleted := hasHistory && !cascade.BoundaryOf(t.Set).RootExists() // it still has changes
	if isDeleted && !c.hasLinks() && !backend.AllowsRemaining(ctx) {
		return nil, incompletef("%s has been deleted, so its relations cannot be found: add each as --cascade TYPE#RELATION or --owns TYPE#RELATION, or pass %s for only the tenant itself",
			c.Root, gain.AllowRemaining)
	}
	if !isDeleted {
		if err := t.checkWhole(ctx); err != nil {
			return nil, err
		}
	}
	changes := map[store.Revision][]engine.Object{}
	for o, past := range h.objects {
		slices.Sort(past.changed)
		for _, rev := range slices.Compact(past.changed) {
			if h.counts(o, rev) {
				changes[rev] = append(changes[rev], o)
			}
		}
		if err := backend.Pause(ctx); err != nil {
			return nil, err
		}
	}
	return changes, t.Err()
}

func (h *tenantHistory) reach(o engine.Object) {
	if h.objects[o] == nil {
		h.objects[o] = &pastObject{}
		h.todo = append(h.todo, o)
		h.spare -= pastObjectBytes + len(o.ID)
	}
}

// read records the changes and the parents of an object, and reaches its children.
func (h *tenantHistory) read(ctx context.Context, o engine.Object) error {
	t := h.tenant
	past := h.objects[o]
	var newest engine.Relationship // the last link to an owned object, whose older versions follow
	err := h.eachVersion(ctx, o, false, func(v store.Version) {
		r := &v.Relationship
		isNew := len(past.changed) == 0 || past.changed[len(past.changed)-1] != v.Revision
		if isNew && slices.ContainsFunc(h.filters, func(f store.Filter) bool { return f.Matches(r) }) {
			past.changed = append(past.changed, v.Revision)
			h.spare -= pastVersionBytes
		}
		if t.NamesParent(r) {
			h.addLink(past, r.Subject.Object, v)
		}
		if t.NamesOwned(r) && r.Key() != newest {
			newest = r.Key()
			// An object that is shared now, such as a global role, would lead to every tenant.
			isShared := !v.Removed && t.Has(o) && !t.Has(r.Subject.Object)
			if !isShared {
				h.reach(r.Subject.Object)
			}
		}
	})
	if err != nil || !t.target.isLinkSubject(o.Type) {
		return err
	}
	return h.eachVersion(ctx, o, true, func(v store.Version) {
		r := &v.Relationship
		if t.NamesParent(r) {
			h.reach(r.Resource)
		}
		if t.NamesOwned(r) {
			h.addLink(past, r.Resource, v)
		}
	})
}

// eachVersion skips what exceeds the memory, because a single object can have millions of children.
func (h *tenantHistory) eachVersion(ctx context.Context, o engine.Object, asSubject bool, visit func(store.Version)) error {
	return h.snap.EachVersion(ctx, o, asSubject, func(v store.Version) {
		if h.spare >= 0 {
			visit(v)
		}
	})
}

// addLink takes the versions of a link one after the other.
func (h *tenantHistory) addLink(child *pastObject, parent engine.Object, v store.Version) {
	if len(child.parents) == 0 || v.Relationship != h.lastLink {
		h.lastLink = v.Relationship
		child.parents = append(child.parents, pastLink{parent: parent})
		h.spare -= pastLinkBytes
	}
	link := &child.parents[len(child.parents)-1]
	link.versions = append(link.versions, linkVersion{v.Revision, v.Removed})
	h.spare -= pastVersionBytes
}

// counts reports whether the change of an object in a revision is the tenant's.
func (h *tenantHistory) counts(o engine.Object, rev store.Revision) bool {
	before, linkedBefore := h.belongs(o, rev-1)
	after, linkedAfter := h.belongs(o, rev)
	if linkedBefore != linkedAfter { // the side with a parent says whose it is
		return before && after
	}
	return before || after
}

// belongs follows an object's links at a revision. It is linked if they lead to the root or out of
// the tenant, and inside unless they only lead out.
func (h *tenantHistory) belongs(o engine.Object, rev store.Revision) (inside, linked bool) {
	leadsOut := false
	seen := map[engine.Object]bool{o: true}
	for todo := []engine.Object{o}; len(todo) > 0; todo = todo[1:] {
		if todo[0] == h.tenant.Root {
			return true, true
		}
		past := h.objects[todo[0]]
		if past == nil {
			leadsOut = true
			continue
		}
		for _, link := range past.parents {
			if !seen[link.parent] && link.existsAt(rev) {
				seen[link.parent] = true
				todo = append(todo, link.parent)
			}
		}
	}
	return !leadsOut, leadsOut
}

// isLinkSubject reports whether objects of a type can be parents, or be owned.
func (t *cascadeTarget) isLinkSubject(typeName string) bool {
	for _, r := range slices.Concat(t.parents, t.owning) {
		for _, a := range r.Allowed {
			if a.Type.Name == typeName {
				return true
			}
		}
	}
	return false
}

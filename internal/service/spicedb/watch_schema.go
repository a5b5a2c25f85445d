package spicedb

import (
	"cmp"
	"errors"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// schemaAt returns the main schema at a revision, or an empty one.
func (w *watcher) schemaAt(rev store.Revision) (*schema.Schema, error) {
	snap, err := w.Replica.AnyClock().SnapshotAt(rev)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	s, err := snap.Schema()
	if errors.Is(err, store.ErrNoSchema) {
		return &schema.Schema{}, nil
	}
	return s, err
}

// advanceSchema ends the watch if the schema of a revision removes a name that it selects by.
// Otherwise a rename would look like the deletion of every relationship. Stores are exempt: a
// new model rewrites no tuples, and earlier models remain usable.
//
// SpiceDB's watch outlasts the removal of an unused name. So does that of a foreign client, unless
// the revision also changes relationships, which no call of SpiceDB does.
func (w *watcher) advanceSchema(rev store.Revision, changesRelationships bool) error {
	if w.in != nil || len(w.types)+len(w.filters) == 0 {
		return nil
	}
	next, err := w.schemaAt(rev)
	if err != nil {
		return err
	}
	mayEnd := changesRelationships || w.hasOwnClient()
	for _, t := range w.schema.Types() {
		if name := w.removedFrom(t, next); name != "" && mayEnd {
			return status.Errorf(codes.FailedPrecondition, "the watch selects %s, which was removed or renamed at revision %d; "+
				"update the filter, read the relationships again, and watch from that read", name, rev)
		}
	}
	w.schema = next
	return nil
}

// hasOwnClient reports whether the caller is a client or command of Pemba, which all ask for heartbeats.
func (w *watcher) hasOwnClient() bool {
	return slices.Contains(headers.Values(w.stream.Context(), headers.Heartbeats), "true")
}

// removedFrom returns t or a member of it, if the watch names it and next retires it.
func (w *watcher) removedFrom(t *schema.Type, next *schema.Schema) string {
	namesType := func(f store.Filter) bool {
		return f.ResourceType == t.Name || (f.Subject != nil && f.Subject.Type == t.Name)
	}
	if next.Type(t.Name) == nil && (w.types[t.Name] || slices.ContainsFunc(w.filters, namesType)) {
		return t.Name
	}
	for _, f := range w.filters {
		if old := t.Relation(f.Relation); old != nil && !old.IsPermission() && cmp.Or(f.ResourceType, t.Name) == t.Name {
			if r := next.Relation(t.Name, old.Name); r == nil || r.IsPermission() {
				return old.String()
			}
		}
		if f.Subject == nil || f.Subject.Type != t.Name || f.Subject.Relation == nil {
			continue
		}
		if old := t.Relation(*f.Subject.Relation); old != nil {
			r := next.Relation(t.Name, old.Name)
			if r == nil || (r.IsPermission() && !isSubject(next, r) && (!old.IsPermission() || isSubject(w.schema, old))) {
				return old.String()
			}
		}
	}
	return ""
}

// isSubject reports whether any relation allows the usersets of r.
func isSubject(s *schema.Schema, r *schema.Relation) bool {
	return slices.ContainsFunc(s.Relations(), func(user *schema.Relation) bool {
		return slices.ContainsFunc(user.Allowed, func(a *schema.Allowed) bool { return a.Relation == r })
	})
}

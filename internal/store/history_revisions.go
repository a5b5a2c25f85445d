package store

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/internal/graph"
)

// RevisionsOf returns the retained revisions that may have changed a match of some filters, in
// ascending order. It reads only the history of the objects that they name. ok is false if a filter
// names no object, or if they have more than a million stored versions.
func (sn *Snapshot) RevisionsOf(ctx context.Context, filters []Filter) (revisions []Revision, ok bool, err error) {
	if err := sn.usable(); err != nil || len(filters) == 0 {
		return nil, false, err
	}
	found := map[Revision]bool{}
	floor := sn.db.readers.oldest()
	read := 0
	for _, f := range filters {
		prefix := objectPrefix(&f)
		if prefix == nil {
			return nil, false, nil
		}
		err := sn.view.eachVersion(prefix, func(rev Revision) bool {
			if rev > floor {
				found[rev] = true
			}
			read++
			return read <= maxVersions && (read%contextEvery != 0 || ctx.Err() == nil)
		})
		if err := cmp.Or(err, ctx.Err()); err != nil || read > maxVersions {
			return nil, false, err
		}
	}
	return slices.Sorted(maps.Keys(found)), true, nil
}

// objectPrefix returns the prefix of a filter's matches, or nil unless it names an object.
func objectPrefix(f *Filter) []byte {
	switch {
	case f.ResourceType != "" && f.ResourceID != "":
		return planIn(graph.Down, f).prefix
	case f.Subject != nil && f.Subject.Type != "" && f.Subject.ID != "":
		return planIn(graph.Up, f).prefix
	}
	return nil
}

func (v view) eachVersion(prefix []byte, visit func(Revision) bool) (err error) {
	defer recoverRead(&err)
	s, err := v.scanVersions(prefix)
	if err != nil {
		return err
	}
	defer s.close()
	s.seek(nil)
	for s.valid() && s.err == nil && visit(s.version()) {
		s.next()
	}
	return cmp.Or(s.err, v.fault())
}

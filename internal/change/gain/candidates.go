package gain

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
)

// A person can gain only on a resource that lies above both a deleted restriction and a grant that
// still applies to her, which is usually a wildcard. Listing both sides reads pages of ids, and so
// costs far less than a check of each resource in her tenant, or a lookup of all public ones. If the
// grants are few and the other side is large, they alone are the candidates.

const (
	idsPerCheck = 128  // listing these costs as much as comparing one resource
	fewGrants   = 2048 // are listed before it is known whether the other side is smaller
)

var errTooMany = errors.New("too many objects to list")

// candidates returns the sorted resources on which the Subject of a personal delete can gain, or
// errTooMany if a comparison of all is cheaper.
func (c *comparison) candidates(ctx context.Context, m *model, kept map[engine.Relationship]keptBan) ([]engine.Object, error) {
	granted, err := c.aboveGrants(ctx, m, c.Subject, kept, fewGrants)
	hasMany := errors.Is(err, errTooMany)
	if !hasMany && (err != nil || granted.size == 0) {
		return nil, err
	}
	restricted := c.newAscent(m.links, maxListed)
	if !hasMany {
		restricted.limit = min(idsPerCheck*granted.size, maxListed)
	}
	for _, r := range c.listed {
		if _, isKept := kept[r]; !isKept && c.Rules.Restricts(&r) {
			restricted.add(r.Resource.Type, []engine.Entry{{ID: r.Resource.ID}})
		}
	}
	switch err := restricted.finish(ctx); {
	case errors.Is(err, errTooMany) && !hasMany:
		return granted.objects(), nil
	case err != nil:
		return nil, err
	}
	if limit := min(idsPerCheck*restricted.size, maxListed); hasMany && limit > 2*fewGrants {
		granted, err = c.aboveGrants(ctx, m, c.Subject, kept, limit)
	}
	if err != nil {
		return nil, err
	}
	var both []engine.Object
	for _, typeName := range slices.Sorted(maps.Keys(restricted.pages)) {
		for _, id := range commonIDs(restricted.pages[typeName], granted.pages[typeName]) {
			both = append(both, engine.Object{Type: typeName, ID: id})
		}
	}
	if len(both) > maxChecked {
		return nil, errTooMany
	}
	return both, nil
}

// aboveGrants lists all objects on which a subject may have a permission after the delete.
func (c *comparison) aboveGrants(ctx context.Context, m *model, subject engine.Object, kept map[engine.Relationship]keptBan, limit int) (*ascent, error) {
	a := c.newAscent(m.gaining.links, limit)
	if c.Rules.usesSelf(subject.Type) {
		a.add(subject.Type, []engine.Entry{{ID: subject.ID}})
	}
	remaining := engine.Without(c.Snap, func(key engine.Relationship) bool {
		_, isKept := kept[key]
		return !isKept && c.Has(key)
	})
	for k, grants := range m.gaining.kinds {
		var err error
		switch {
		case !grants || k.SubjectType != subject.Type || k.SubjectRelation != "":
		case k.Wildcard:
			err = a.read(ctx, c.Snap, k, engine.Wildcard)
		default:
			err = a.read(ctx, remaining, k, subject.ID)
		}
		if err != nil {
			return nil, err
		}
	}
	return a, a.finish(ctx)
}

// ascent collects objects, and those from which some kinds of links lead to them.
type ascent struct {
	*State
	links map[string][]effect.Kind // by the type of their subjects
	limit int

	pages map[string][][]engine.Entry // by type; each is sorted, and belongs to its reader
	size  int
	seen  map[engine.Object]bool // only of the types in links
	open  []engine.Object
}

func (s *State) newAscent(links map[string][]effect.Kind, limit int) *ascent {
	return &ascent{State: s, links: links, limit: limit, pages: map[string][][]engine.Entry{}, seen: map[engine.Object]bool{}}
}

func (a *ascent) add(typeName string, page []engine.Entry) {
	if len(page) == 0 {
		return
	}
	a.pages[typeName] = append(a.pages[typeName], page)
	a.size += len(page)
	if len(a.links[typeName]) == 0 || a.size > a.limit {
		return
	}
	for _, entry := range page {
		if o := (engine.Object{Type: typeName, ID: entry.ID}); !a.seen[o] {
			a.seen[o] = true
			a.open = append(a.open, o)
		}
	}
}

// read adds the resources that have a relationship of one kind with a subject.
func (a *ascent) read(ctx context.Context, reader engine.Reader, k effect.Kind, subjectID string) error {
	subject := engine.Subject{Object: engine.Object{Type: k.SubjectType, ID: subjectID}, Relation: k.SubjectRelation}
	for after := ""; ; {
		page, more, err := reader.Resources(subject, k.Type, k.Relation, after)
		if err := cmp.Or(err, ctx.Err(), a.Engine.Pause(ctx)); err != nil {
			return err
		}
		a.add(k.Type, page)
		if a.size > a.limit {
			return errTooMany
		}
		if !more || len(page) == 0 {
			return nil
		}
		after = page[len(page)-1].ID
	}
}

func (a *ascent) finish(ctx context.Context) error {
	for ; len(a.open) > 0; a.open = a.open[1:] {
		o := a.open[0]
		for _, link := range a.links[o.Type] {
			if err := a.read(ctx, a.Snap, link, o.ID); err != nil {
				return err
			}
		}
	}
	if a.size > a.limit {
		return errTooMany
	}
	return nil
}

// objects returns those that have been found, in order.
func (a *ascent) objects() (all []engine.Object) {
	for _, typeName := range slices.Sorted(maps.Keys(a.pages)) {
		for _, id := range slices.Compact(sortedIDs(a.pages[typeName])) {
			all = append(all, engine.Object{Type: typeName, ID: id})
		}
	}
	return all
}

// commonIDs returns the sorted ids that both sets of pages have.
func commonIDs(a, b [][]engine.Entry) (common []string) {
	if countIDs(a) > countIDs(b) {
		a, b = b, a
	}
	fewer := sortedIDs(a)
	for _, page := range b {
		rest := fewer
		for len(rest) > 0 && len(page) > 0 {
			switch order := strings.Compare(rest[0], page[0].ID); {
			case order < 0:
				rest = rest[1:]
				if len(rest) > 0 && rest[0] < page[0].ID { // many small pages must not each step over all ids
					i, _ := slices.BinarySearch(rest, page[0].ID)
					rest = rest[i:]
				}
			case order > 0:
				page = page[1:]
			default:
				common = append(common, rest[0])
				page = page[1:]
			}
		}
	}
	slices.Sort(common)
	return slices.Compact(common)
}

func countIDs(pages [][]engine.Entry) (n int) {
	for _, page := range pages {
		n += len(page)
	}
	return n
}

func sortedIDs(pages [][]engine.Entry) []string {
	ids := make([]string, 0, countIDs(pages))
	for _, page := range pages {
		for i := range page {
			ids = append(ids, page[i].ID)
		}
	}
	slices.Sort(ids)
	return ids
}

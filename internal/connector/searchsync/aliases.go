package searchsync

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
)

// scope is what restricts the searches through an alias.
type scope struct {
	Filter  object
	Routing string `json:"search_routing"`
}

func (s scope) partial() bool { return s.Filter != nil || s.Routing != "" }

// refuseShared refuses, without writing, an alias that is one of several parts of an index. A
// process keeps the fields of the whole index, and cannot tell whether a hidden document needs
// a revocation or belongs to the process of another part.
func (x *Indexes) refuseShared(ctx context.Context, c *collection) error {
	_, err := x.resolve(ctx, c)
	if isMissingIndex(err) {
		return nil
	}
	if err != nil || slices.Contains(c.indexes, c.name) {
		return err
	}
	var found map[string]struct{ Aliases map[string]scope }
	err = x.call(ctx, http.MethodGet, pathOf(c.name, "_alias"), nil, &found)
	if statusOf(err) == http.StatusForbidden {
		return x.refuseHiding(ctx, c)
	}
	for _, index := range slices.Sorted(maps.Keys(found)) {
		aliases := found[index].Aliases
		own := aliases[c.name]
		for _, other := range slices.Sorted(maps.Keys(aliases)) {
			if own.partial() && aliases[other].partial() && !reflect.DeepEqual(own, aliases[other]) {
				return fmt.Errorf("the aliases %s and %s show different parts of the index %s, and syncing one would empty the permission fields of the other's documents; "+
					"if this process has the permissions of all its documents, name the index or an alias without a filter or routing in --index; otherwise give each process its own index", c.name, other, index)
			}
		}
	}
	return err
}

// refuseHiding is for a role that may not read aliases. It accepts one that shows all documents.
func (x *Indexes) refuseHiding(ctx context.Context, c *collection) error {
	// The indexes are counted twice, so that a concurrent write does not look like a hidden document.
	var counts [3]int
	for i, names := range [][]string{c.indexes, {c.name}, c.indexes} {
		for _, name := range names {
			var p page
			err := x.call(ctx, http.MethodPost, pathOf(name, "_search"), object{"size": 0, "track_total_hits": true}, &p)
			if err != nil {
				return err
			}
			counts[i] += p.Hits.Total.Value
		}
	}
	if counts[1] < min(counts[0], counts[2]) {
		return fmt.Errorf("the alias %s hides documents, which may be those of another sync process; add indices:admin/aliases/get to the role, so that this can be checked", c.name)
	}
	return nil
}

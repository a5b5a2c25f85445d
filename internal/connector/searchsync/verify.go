package searchsync

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/connector/setrows"
)

// Verify compares every copy of every document with the rows at a position, and reports each
// difference. A document that the application has not written, or has deleted, is none.
func (x *Indexes) Verify(ctx context.Context, at setrows.Position, differs func(row setrows.Key, stored, want string)) error {
	all, err := x.plan()
	if err != nil {
		return err
	}
	err = x.ListRows(ctx, at.Token, func(rows []setrows.Row) error {
		for i := range rows {
			x.record(all, &rows[i])
		}
		return nil
	})
	if err != nil {
		return err
	}
	different := false
	check := func(c *collection, id string, is entries) {
		want := c.want(id)
		reported := map[setrows.Key]bool{}
		for e := range is.differences(want) {
			if key := x.keyOf(c, id, e); !reported[key] {
				reported[key] = true
				different = true
				differs(key, is.describe(e), want.describe(e))
			}
		}
		delete(c.dirty, id)
	}
	if err := x.readAll(ctx, all, check); err != nil {
		return err
	}
	for _, c := range all {
		if c.opaque && !c.own && !different {
			return fmt.Errorf("%s cannot be verified, because it may be an alias that hides documents; add indices:admin/mappings/get to the role", c.name)
		}
		if c.own {
			for id := range c.dirty {
				check(c, id, nil)
			}
		} else if len(c.dirty) > 0 {
			x.log("%d objects have no document in %s", len(c.dirty), c.name)
		}
	}
	s, err := x.readStatus(ctx)
	if err == nil && different && s.Source.Kept.Token != at.Token {
		return errors.New("another process wrote these indexes during the comparison; stop it, verify, and start it again")
	}
	return err
}

// describe returns the state of the row that v belongs to.
func (e entries) describe(v entry) string {
	switch {
	case e[entry{v.field, v.name, false}]:
		return engine.Yes.String()
	case e[entry{v.field, v.name, true}]:
		return engine.No.String()
	}
	return "nothing"
}

// Rows implements setrows.Target.
func (x *Indexes) Rows(ctx context.Context) (map[setrows.Key]engine.State, error) {
	all, err := x.plan()
	if err != nil {
		return nil, err
	}
	rows := map[setrows.Key]engine.State{}
	return rows, x.readAll(ctx, all, func(c *collection, id string, is entries) {
		for e := range is {
			if key := x.keyOf(c, id, e); !e.except {
				rows[key] = engine.Yes
			} else if _, seen := rows[key]; !seen {
				rows[key] = engine.No
			}
		}
	})
}

func (x *Indexes) readAll(ctx context.Context, all collections, f func(c *collection, id string, is entries)) error {
	for _, c := range all {
		if _, err := x.resolve(ctx, c); err != nil {
			return err
		}
		if err := x.refresh(ctx, c); err != nil {
			return err
		}
		if err := x.scan(ctx, c, search{query: object{"match_all": object{}}}, func(h *hit) { f(c, h.ID, c.decode(h.Source)) }); err != nil {
			return err
		}
	}
	return nil
}

// keyOf is the inverse of places.
func (x *Indexes) keyOf(c *collection, id string, e entry) setrows.Key {
	for i := range x.Roots {
		if root := &x.Roots[i]; x.indexOf(root.Object()) == c.name && FieldOf(root.Set) == e.field {
			typ, relation, _ := strings.Cut(root.Set, "#")
			return setrows.Key{Set: engine.SetRef{Object: engine.Object{Type: typ, ID: id}, Relation: relation}, Subject: parseSet(e.name)}
		}
	}
	return setrows.Key{Set: parseSet(e.name), Subject: parseSet(id)}
}

// parseSet reads "group:eng#member" or "user:ann". Other text yields a set that no row has.
func parseSet(name string) engine.SetRef {
	ref, relation, _ := strings.Cut(name, "#")
	typ, id, _ := strings.Cut(ref, ":")
	return engine.SetRef{Object: engine.Object{Type: typ, ID: id}, Relation: relation}
}

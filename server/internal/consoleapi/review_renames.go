package consoleapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
	"github.com/pemba-authz/pemba/server/internal/core"
	"github.com/pemba-authz/pemba/server/store"
)

// judgeRenames counts what the renames rewrite, and reports why they would be refused. The
// store checks the constraints, because they apply to the rewritten relationships.
func (v *review) judgeRenames(ctx context.Context, s *API, resp *consolev1.ReviewSchemaResponse) error {
	if len(v.renames) == 0 {
		return nil
	}
	done, err := s.Work(ctx, core.LongWork)
	if err != nil {
		return err
	}
	defer done()
	var results []error
	for _, m := range v.renames {
		resp.Renames = append(resp.Renames, &consolev1.ReviewedRename{Rename: m.String(), Relationships: v.rewrittenBy(m)})
		results = append(results, s.CheckMove(ctx, v.Snap, m, v.text))
	}
	err = s.Replica.JudgeRenames(v.text.Source(), v.renames)
	if _, inUse := errors.AsType[*store.SchemaInUseError](err); inUse { // reported as obstacles
		err = nil
		for _, c := range schema.Compat(v.Engine.Schema, v.text).Judged {
			v.unjudged = append(v.unjudged, fmt.Sprintf("%s: %s", c.Relations[0].Type.Name, c))
		}
	}
	for _, err := range append(results, err) {
		if store.IsRefusal(err) {
			resp.Blocked, resp.RenameRefusals = true, append(resp.RenameRefusals, err.Error())
		} else if err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (v *review) rewrittenBy(m store.Move) (n uint64) {
	for k, count := range v.counts {
		if m.Rewrites(k) {
			n += uint64(count)
		}
	}
	return n
}

// renamed reports whether a rename rewrites the relationships that a demand excludes.
func (v *review) renamed(d *schema.Demand) bool {
	k := store.Kind{Type: d.Type, Relation: d.Relation, SubjectType: d.SubjectType, SubjectRelation: d.SubjectRelation}
	return slices.ContainsFunc(v.renames, func(m store.Move) bool { return m.Rewrites(k) })
}

// suggestRenames pairs a removed relation that is in use with an added one of the same shape,
// if that is unambiguous.
func (v *review) suggestRenames() (renames []string) {
	added := v.onlyIn(v.text, v.Engine.Schema)
	for shape, from := range v.onlyIn(v.Engine.Schema, v.text) {
		if to := added[shape]; len(from) == 1 && len(to) == 1 {
			if m := (store.Move{Type: from[0].Type.Name, From: from[0].Name, To: to[0].Name, Subjects: true}); v.rewrittenBy(m) > 0 {
				renames = append(renames, m.String())
			}
		}
	}
	slices.Sort(renames)
	return renames
}

// onlyIn returns the relations and permissions of s that other lacks and no rename mentions,
// grouped by their type and subject types.
func (v *review) onlyIn(s, other *schema.Schema) map[string][]*schema.Relation {
	byShape := map[string][]*schema.Relation{}
	for _, r := range s.Relations() {
		mentions := func(m store.Move) bool { return m.Type == r.Type.Name && (m.From == r.Name || m.To == r.Name) }
		if o := other.Relation(r.Type.Name, r.Name); o != nil && o.IsPermission() == r.IsPermission() || slices.ContainsFunc(v.renames, mentions) {
			continue
		}
		var subjects []string
		for _, a := range r.Allowed {
			subjects = append(subjects, a.Type.Name)
		}
		slices.Sort(subjects)
		shape := r.Type.Name + ":" + strings.Join(slices.Compact(subjects), "|")
		byShape[shape] = append(byShape[shape], r)
	}
	return byShape
}

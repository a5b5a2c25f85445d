package consoleapi

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// describeRenames counts what the renames rewrite, and warns of the readers and keys that they affect.
func (v *review) describeRenames(ctx context.Context, s *API, requested []store.Move, resp *consolev1.ReviewSchemaResponse) {
	note := func(format string, args ...any) {
		if text := fmt.Sprintf(format, args...); !slices.Contains(resp.Notes, text) {
			resp.Notes = append(resp.Notes, text)
		}
	}
	keys := s.ScopedKeys()
	for _, m := range requested {
		r := &consolev1.ReviewedRename{Rename: m.String(), Relationships: v.rewrittenBy(m)}
		resp.Renames = append(resp.Renames, r)
		if !slices.Contains(v.renames, m) {
			note("the rename %s is already done, and has no effect", m)
			continue
		}
		for k, count := range v.counts {
			if k.SubjectType == m.Type && k.SubjectRelation == m.From {
				r.Usersets += uint64(count)
			}
		}
		if r.Usersets > 0 {
			result := "fail"
			r.ChangesUsersets = v.text.Relation(m.Type, m.From) != nil
			if r.ChangesUsersets {
				result = "no longer match"
			}
			note("the subject %s:ID#%s becomes %[1]s:ID#%[3]s in %s; checks and lookups with the old subject will %s",
				m.Type, m.From, m.To, humanize.Count(int(r.Usersets), "relationship"), result)
		}
		for _, k := range keys {
			name := "a key"
			if s.Access.IsAdmin(ctx) && scope.Of(ctx) == nil {
				name = fmt.Sprintf("the key %q", k.Name)
			}
			if from, to := k.Writes.Match(m.Type, m.From), k.Writes.Match(m.Type, m.To); from && !to {
				note("%s may write %s#%s, but not %[2]s#%[4]s; add that to its writes first", name, m.Type, m.From, m.To)
			} else if to && !from {
				note("%s may write %s#%s, and so gains control of the renamed relationships", name, m.Type, m.To)
			}
		}
	}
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
		if o := other.Relation(r.Type.Name, r.Name); (o != nil && o.IsPermission() == r.IsPermission()) || slices.ContainsFunc(v.renames, mentions) {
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

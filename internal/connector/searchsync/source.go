package searchsync

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// An update rebuilds a document from its _source, and so erases the fields that the index keeps
// out of it. An index whose mapping cannot be read may do so too. Unless the operator allows that:
//
//   - a process refuses to start on such an index or alias if it has never been synced;
//   - under a synced name, where stopping would keep revoked access, such an index is protected:
//     only documents that need a revocation are written.

// sourceFilter is the _source of a mapping.
type sourceFilter struct {
	Enabled            *bool
	Includes, Excludes []string
}

// keeps reports whether a field, given by its full path, is stored.
func (s *sourceFilter) keeps(field string) bool {
	if s.Enabled != nil && !*s.Enabled {
		return false
	}
	return !covers(s.Excludes, field) && (len(s.Includes) == 0 || covers(s.Includes, field))
}

// covers reports whether a pattern matches a field or an object that contains it. The only
// special character is *, which also matches dots.
func covers(patterns []string, field string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		expression := strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*")
		return regexp.MustCompile(`(?s)^` + expression + `(\.|$)`).MatchString(field)
	})
}

// mappedFields describes the fields of a mapping, by their full paths.
type mappedFields struct {
	leaves  map[string]bool // true if the field holds data
	dynamic bool            // a document can add a field
}

func addsFields(dynamic any) bool {
	return !slices.Contains([]string{"false", "strict"}, fmt.Sprint(dynamic))
}

func (f *mappedFields) add(path string, field object) {
	if dynamic, set := field["dynamic"]; set && addsFields(dynamic) {
		f.dynamic = true
	}
	children, _ := field["properties"].(object)
	for name, child := range children {
		definition, _ := child.(object)
		f.add(path+"."+name, definition)
	}
	kind, _ := field["type"].(string)
	if field["enabled"] == false || kind == "alias" {
		f.leaves[path] = false
	} else if !slices.Contains([]string{"", "object", "nested"}, kind) {
		f.leaves[path] = true
	}
}

// erased describes what an update would erase, or returns "". A target of copy_to counts,
// because the mapping does not show whether the application also writes it.
func (m *mapping) erased() string {
	s := &m.Source
	fields := mappedFields{leaves: map[string]bool{}, dynamic: addsFields(m.Dynamic)}
	for name, field := range m.Properties {
		fields.add(name, field)
	}
	var lost []string
	for _, path := range slices.Sorted(maps.Keys(fields.leaves)) {
		if fields.leaves[path] && !s.keeps(path) {
			lost = append(lost, path)
		}
	}
	const named = 5
	switch {
	case len(lost) > named:
		return fmt.Sprintf("%s and %d more", strings.Join(lost[:named], ", "), len(lost)-named)
	case len(lost) > 0 || !fields.dynamic:
		return strings.Join(lost, ", ")
	}
	// Once a document has added such a field, it is too late to refuse the index.
	const unless = ` (none is mapped yet, and "dynamic": "strict" would keep it so)`
	for _, pattern := range s.Excludes {
		if _, mapped := fields.leaves[pattern]; !mapped {
			return fmt.Sprintf("new fields that match %q%s", pattern, unless)
		}
	}
	if len(s.Includes) > 0 && !slices.Contains(s.Includes, "*") {
		return "new fields outside _source.includes" + unless
	}
	return ""
}

// hazard says why an index cannot be written safely. The zero value means that it can.
type hazard struct {
	lacks string // for an alert
	err   error
}

func (m *mapping) fieldLoss(index string) hazard {
	erased := m.erased()
	if erased == "" {
		return hazard{}
	}
	return hazard{erased + " in _source", fmt.Errorf("the index %s does not keep %s in _source, so writing permissions to a document erases them; "+
		"reload the documents into an index whose _source keeps all fields, or pass --allow-field-loss if you can do without them or only copy_to fills them", index, erased)}
}

func unreadableMapping(name string) hazard {
	const privilege = "indices:admin/mappings/get"
	return hazard{"the privilege " + privilege, fmt.Errorf("cannot read the mapping of %s, so writing permissions may erase fields that are not in _source; "+
		"add %s to the role, or pass --allow-field-loss", name, privilege)}
}

// refuseFieldLoss checks, without writing, the collections that are not synced yet. written has
// the index or alias of each permission that is.
func (x *Indexes) refuseFieldLoss(ctx context.Context, all collections, written map[string]string) error {
	synced := slices.Collect(maps.Values(written))
	for _, c := range all {
		if c.own || x.AllowFieldLoss || slices.Contains(synced, c.name) {
			continue
		}
		found, err := x.readMappings(ctx, c)
		if isMissingIndex(err) {
			continue
		}
		if err != nil {
			return err
		}
		if len(found) == 0 {
			return unreadableMapping(c.name).err
		}
		for _, index := range slices.Sorted(maps.Keys(found)) {
			m := found[index].Mappings
			for _, field := range c.sourceFields() { // no flag helps here
				if err := m.check(index, field); err != nil {
					return err
				}
			}
			if h := m.fieldLoss(index); h.err != nil {
				return h.err
			}
		}
	}
	return nil
}

// protect decides whether an index is protected.
func (x *Indexes) protect(c *collection, index string, h hazard) {
	if c.own || x.AllowFieldLoss || h.err == nil {
		delete(x.protected, index)
		return
	}
	x.protected[index] = h.lacks
	x.warnOnce("%v. Until then, its documents get no grants, and only those that need a revocation are written", h.err)
}

// reportProtected leaves out the indexes that have left their alias.
func (x *Indexes) reportProtected() {
	if x.Protected == nil {
		return
	}
	lacks := maps.Clone(x.protected)
	maps.DeleteFunc(lacks, func(index, _ string) bool {
		return !slices.ContainsFunc(x.collections, func(c *collection) bool { return slices.Contains(c.indexes, index) })
	})
	x.Protected(lacks)
}

// covered returns the indexes for the status, given those that it lists now. A protected index
// gets its revocations, so it stays. It is not added, because after a rollback 0.11.0 would
// write grants to it.
func (x *Indexes) covered(listed []string) (indexes []string) {
	for _, c := range x.collections {
		for _, index := range c.indexes {
			stays := slices.Contains(listed, index) || slices.Contains(listed, c.name)
			if !c.own && (x.protected[index] == "" || stays) {
				indexes = append(indexes, index)
			}
		}
	}
	return indexes
}

// spares reports whether a copy stays unwritten because its index is protected.
func (w *flush) spares(m *move, h *hit) bool {
	if w.protected[h.Index] == "" {
		return false
	}
	_, revokes := m.effect(h, m.want)
	return len(h.values) == 0 || !revokes
}

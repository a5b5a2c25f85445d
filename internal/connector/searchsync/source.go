package searchsync

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// An update rebuilds a document from its _source, and so erases the fields that the index keeps
// out of it. Unless the operator allows that:
//
//   - a process refuses to start on such an index or alias if it has never been synced;
//   - such an index that is already synced gets a warning, as stopping would keep revoked access;
//   - such an index that appears under a synced name is protected: only documents that need a
//     revocation are written. The status does not list it, so it is still protected after a restart.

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
	copied  map[string]bool // targets of copy_to, which an update fills again
	dynamic bool            // a document can add a field
}

func addsFields(dynamic any) bool {
	return !slices.Contains([]string{"false", "strict"}, fmt.Sprint(dynamic))
}

func (f *mappedFields) add(path string, field object) {
	if dynamic, set := field["dynamic"]; set && addsFields(dynamic) {
		f.dynamic = true
	}
	targets, _ := field["copy_to"].([]any)
	for _, target := range targets {
		f.copied[fmt.Sprint(target)] = true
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

// erased describes what an update would erase, or returns "".
func (m *mapping) erased() string {
	s := &m.Source
	fields := mappedFields{leaves: map[string]bool{}, copied: map[string]bool{}, dynamic: addsFields(m.Dynamic)}
	for name, field := range m.Properties {
		fields.add(name, field)
	}
	var lost []string
	for _, path := range slices.Sorted(maps.Keys(fields.leaves)) {
		if fields.leaves[path] && !fields.copied[path] && !s.keeps(path) {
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

// hasPermissions reports whether the two fields of some permission are mapped.
func (m *mapping) hasPermissions() bool {
	for name := range m.Properties {
		if m.Properties[notField(name)] != nil {
			return true
		}
	}
	return false
}

func fieldLoss(index, erased string) error {
	return fmt.Errorf("the index %s does not keep %s in _source, so writing permissions to a document erases them; "+
		"reload the documents into an index whose _source keeps all fields, or pass --allow-field-loss", index, erased)
}

// refuseFieldLoss checks, without writing, the collections that are not synced yet. written has
// the index or alias of each permission that is.
func (x *Indexes) refuseFieldLoss(ctx context.Context, all collections, written map[string]string) error {
	synced := slices.Collect(maps.Values(written))
	for _, c := range all {
		if c.own || x.AllowFieldLoss || slices.Contains(synced, c.name) {
			continue
		}
		var found map[string]struct{ Mappings mapping }
		err := x.call(ctx, http.MethodGet, pathOf(c.name, "_mapping"), nil, &found)
		if err != nil && statusOf(err) != http.StatusForbidden && !isMissingIndex(err) {
			return err
		}
		for _, index := range slices.Sorted(maps.Keys(found)) {
			m := found[index].Mappings
			for _, field := range c.sourceFields() { // no flag helps here
				if err := m.check(index, field); err != nil {
					return err
				}
			}
			if erased := m.erased(); erased != "" {
				return fieldLoss(index, erased)
			}
		}
	}
	return nil
}

// readSynced learns which indexes the previous process synced.
func (x *Indexes) readSynced(ctx context.Context, written map[string]string) error {
	s, err := x.readStatus(ctx)
	if err != nil {
		return err
	}
	x.synced = s.Source.Indexes
	if s.Source.Kept.Writer == "" { // the earliest releases stored neither the writer nor the indexes
		x.synced = slices.AppendSeq(x.synced, maps.Values(written))
	}
	return nil
}

// protect decides whether an index is protected. It must see the mapping before mapFields
// changes it: an index without permission fields is new, even if it has the name of a synced one.
func (x *Indexes) protect(c *collection, index string, m *mapping) {
	erased := m.erased()
	if c.own || x.AllowFieldLoss || erased == "" {
		delete(x.protected, index)
		return
	}
	loss := fieldLoss(index, erased)
	listed := slices.Contains(x.synced, index) || slices.Contains(x.synced, c.name)
	if listed && m.hasPermissions() && !x.protected[index] {
		x.warnOnce("%v. The index is already synced, so syncing continues: stopping would keep revoked access", loss)
		return
	}
	x.protected[index] = true
	x.warnOnce("%v. Until then, its documents get no grants, and only those that need a revocation are written", loss)
}

// spares reports whether a copy stays unwritten because its index is protected.
func (w *flush) spares(m *move, h *hit) bool {
	if !w.protected[h.Index] {
		return false
	}
	_, revokes := m.effect(h, m.want)
	return len(h.values) == 0 || !revokes
}

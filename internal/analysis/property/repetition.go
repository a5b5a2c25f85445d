package property

import (
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
)

// A repetition ends where a type lacks its links, so a type that calls one something else would
// silently shorten it. On the right of implies, that refutes the property. Elsewhere it would prove it.

// checkRepetitions returns a fault for each type on the way that has a link only under another name.
func (m *Model) checkRepetitions(s *statement, from *schema.Type) (faults []*fault) {
	operands := s.operands
	if s.function.text == "implies" {
		operands = operands[:1]
	}
	for _, operand := range operands {
		operand.eachPath(func(steps []step) {
			links := steps[0].links
			if links == nil {
				return
			}
			reached, _ := m.repeat([]*schema.Type{from}, links) // checkPath has accepted them
			if len(steps) > 2 {
				links = append(slices.Clip(links), steps[1].word)
			}
			for _, t := range reached {
				faults = append(faults, m.checkLinkNames(t, links)...)
			}
		})
	}
	return faults
}

// checkLinkNames accepts a second relation to a link's type, as that of a shortcut beside the parent.
func (m *Model) checkLinkNames(t *schema.Type, links []word) (faults []*fault) {
	var named, others []*schema.Type
	for _, r := range t.Members {
		if slices.ContainsFunc(links, func(link word) bool { return link.text == strings.TrimSuffix(r.Name, directMark) }) {
			named = appendTargets(named, r)
			continue
		}
		for _, a := range r.Allowed {
			if a.Relation == nil {
				others = append(others, a.Type)
			}
		}
	}
	for _, link := range links {
		var targets []*schema.Type
		for _, owner := range m.Schema.Types() {
			r, _ := m.stored(owner, link, link.text)
			targets = appendTargets(targets, r)
		}
		isMisnamed := func(target *schema.Type) bool {
			return slices.Contains(others, target) && !slices.Contains(named, target)
		}
		if t.Relation(link.text) == nil && slices.ContainsFunc(targets, isMisnamed) {
			faults = append(faults, undefined(t, link, link.text))
		}
	}
	return faults
}

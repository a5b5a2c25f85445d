package relationshipcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
)

// verdict returns the last lines. Only a complete comparison says "no difference".
func (o *accessRun) verdict() string {
	r := o.request
	s := o.results[0].total
	var lines phrases
	if o.complete() && !slices.ContainsFunc(o.results, (*accessResult).shown) {
		text := "no difference in access"
		if o.selection() != "" {
			text += " within the selection"
		}
		if r.GetSchema() != nil {
			text += " for this revision's relationships; this does not prove the schemas equivalent"
		} else if r.GetModel() != "" {
			text += " for this revision's tuples; this does not prove the models equivalent"
		}
		lines = append(lines, text)
	}
	lines.add(s.Complete, "compared: "+o.compared())
	lines.add(!s.Complete, "partly compared: "+o.compared())
	for _, text := range o.omissions() {
		lines = append(lines, "not compared: "+text)
	}
	var added []string
	for _, result := range o.results {
		added = sortedUnion(added, result.total.NewPermissions)
	}
	lines.add(len(added) > 0, "new, not compared: "+firstOf(added, len(added)))
	at := ""
	if s.BeforeRevision > 0 && r.GetRevision() != nil {
		at = fmt.Sprintf(", from revision %d to %d", s.BeforeRevision, s.AfterRevision)
	} else if s.BeforeRevision > 0 {
		at = fmt.Sprintf(", at revision %d", s.BeforeRevision)
	}
	last := "INCOMPLETE: there may be differences that are not shown"
	if o.complete() {
		last = "complete" + at
	} else if o.stopped {
		last = "INCOMPLETE: stopped early" + at + "; there may be more differences"
	}
	return strings.Join(append(lines, last), "\n")
}

// compared describes the extent of the comparisons that ran.
func (o *accessRun) compared() string {
	first := o.results[0]
	c := first.total.Coverage
	text := first.name()
	if c != nil {
		var names phrases
		names.add(c.Permissions > 0 || c.Relations == 0, humanize.Count(c.Permissions, "permission"))
		names.add(c.Relations > 0, humanize.Count(c.Relations, "relation"))
		text = strings.Join(names, " and ") + " of " + text
	}
	if c.GetUsersets() {
		text += ", including usersets"
	}
	var stores, models int
	for _, r := range o.results[1:] {
		if r.total.Complete && r.target.ModelId == "" {
			stores++
		} else if r.total.Complete {
			models++
		}
	}
	parts := phrases{text}
	parts.add(stores > 0, humanize.Count(stores, "changed store"))
	parts.add(models > 0, humanize.Count(models, "earlier model"))
	if o.request.GetRevision() != nil && o.request.StoreId == "" && c.GetBeforeTime() != nil {
		parts = append(parts, "expirations at "+timeparse.Format(c.BeforeTime.AsTime())+" and "+timeparse.Format(c.AfterTime.AsTime()))
	}
	return strings.Join(parts, "; ")
}

// selection returns the flags that narrow the comparison.
func (o *accessRun) selection() string {
	r := o.request
	var flags phrases
	flags.add(len(r.Permissions) > 0, "--permission "+firstOf(r.Permissions, len(r.Permissions)))
	flags.add(r.Resource != "", "--resource "+r.Resource)
	flags.add(r.Subject != "", "--subject "+r.Subject)
	if r.Within != nil {
		flags = append(flags, "--within "+cli.ObjectOf(r.Within.Object).String())
	}
	return cli.Words(flags...)
}

// omissions lists what was left out, apart from new permissions.
func (o *accessRun) omissions() []string {
	var relations, unfinished []string
	var unlisted uint32
	for i, r := range o.results {
		relations = sortedUnion(relations, r.total.Coverage.GetOmittedRelations())
		unlisted += r.total.Coverage.GetMoreRelated()
		if i > 0 && !r.total.Complete {
			unfinished = append(unfinished, r.name()+": "+cmp.Or(r.total.Limit, "not finished"))
		}
	}
	r := o.request
	s := o.results[0].total
	var all phrases
	all.add(o.selection() != "", "anything outside "+o.selection())
	all.add(len(r.Context.GetFields()) > 0, "other values than those of --caveat-context")
	all.add(r.ModelId != "", "the store's other models")
	all.add(s.Coverage.GetScoped(), "anything outside the scope of this key")
	all.add(s.Coverage.GetChangedExpirations(), "access at later times, for which the change sets or removes an expiration")
	all.add(len(relations) > 0, "direct checks of "+firstOf(relations, len(relations))+" (see --all-relations)")
	n := min(len(unfinished), shownResults)
	all = append(all, unfinished[:n]...)
	unlisted += uint32(len(unfinished) - n)
	all.add(unlisted > 0, humanize.Irregular(unlisted, "more store or model", "more stores or models")+" (see --store and --model-id)")
	return all
}

package undo

import (
	"cmp"
	"fmt"

	"github.com/pemba-authz/pemba/server/store"
)

// The progress of a delete by filter, as far as the plan has followed the records.
const (
	unselected byte = iota // it is not part of the selected change
	unfinished
	finished
)

// maxDeferredBytes bounds Plan.deferred.
const maxDeferredBytes = 256 << 10

// deferredFilter is a conflicting filter, and the last revision that deleted by it.
type deferredFilter struct {
	store.Filter
	by cause
}

func filterID(f store.Filter) string {
	subject := cmp.Or(f.Subject, &store.SubjectFilter{})
	id := join(string(f.Namespace), f.ResourceType, f.ResourceID, f.ResourceIDPrefix, f.Relation, subject.Type, subject.ID)
	if subject.Relation != nil {
		id = append(id, join(*subject.Relation)...)
	}
	return string(id)
}

// deletionKey identifies a delete by filter across its transactions.
func deletionKey(r *Record, f store.Filter) []byte {
	return fmt.Appendf(nil, "%q%s", r.Actor, filterID(f))
}

func (p *Plan) progress(r *Record, f store.Filter) byte {
	value, found := p.deletions.Get(deletionKey(r, f))
	if !found {
		return unselected
	}
	return value[0]
}

// trackDeletions treats the filters of a revision as conflicts, unless they belong to the
// selected change. The last transaction of a large delete may have changed nothing, so users
// cannot be expected to select it.
func (p *Plan) trackDeletions(r *Record, by cause) {
	for _, d := range r.Deletions() {
		progress := p.progress(r, d.Filter)
		if progress == unfinished || p.selection.selectsRequests(r, progress == finished) {
			progress = finished
			if d.More {
				progress = unfinished
			}
			p.deletions.Set(deletionKey(r, d.Filter), []byte{progress})
			continue
		}
		for _, f := range append(p.config.Moves.FilterAliases(d.Filter), d.Filter) {
			p.deferFilter(f, by)
		}
	}
}

// deferFilter postpones the scan for a filter, because each page of a delete repeats it. That
// gives the same result: a filter only sets causes, and the latest cause always prevails.
func (p *Plan) deferFilter(f store.Filter, by cause) {
	id := filterID(f)
	if _, repeated := p.deferred[id]; !repeated {
		p.deferredBytes += len(id)
	}
	p.deferred[id] = deferredFilter{f, by}
	if p.deferredBytes > maxDeferredBytes {
		p.applyDeferred()
	}
}

func (p *Plan) applyDeferred() {
	for _, f := range p.deferred {
		for e := range p.matching(f.Filter) {
			if e.since < f.by.revision {
				p.unsettled = p.unsettled || e.other.revision > p.seen // the filter may have been its first conflict
				p.request(e, state{}, f.by)
				p.save(e)
			}
		}
	}
	clear(p.deferred)
	p.deferredBytes = 0
}

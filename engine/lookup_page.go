package engine

// PageHint says which results of a lookup the caller expects to read. It changes the cost of
// the lookup, never its results.
type PageHint struct {
	After string // the id or Place at which the page starts
	Size  int    // 0 if the caller reads all results
}

// withoutHint returns an engine that collects all candidates.
func (e *Engine) withoutHint() *Engine {
	whole := *e
	whole.Page = PageHint{}
	return &whole
}

// idRange is the ids after from, up to and including to. The zero value has all ids.
type idRange struct{ from, to string }

func (r idRange) endsBefore(id string) bool { return r.to != "" && r.to < id }

// hasPage reports whether a set that is right within the range has enough ids for a page.
func (r idRange) hasPage(set formula, page PageHint) bool {
	after, _ := resumeAt(page.After)
	if after < r.from || r.to == "" {
		return after >= r.from
	}
	known := set[len(set)-1].known
	return known != nil && page.Size > 0 && upTo(known.list, r.to)-upTo(known.list, after) >= page.Size
}

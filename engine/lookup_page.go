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

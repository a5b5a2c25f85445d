package engine

// KeepAtMost lowers the size from which the resolved sets of a kind are given up.
func (r *Resolved) KeepAtMost(size int) { r.most = size }

// ReadAtOnce lowers the length from which a lookup leaves the rest of a list unread.
func (e *Engine) ReadAtOnce(n int) { e.longList = n }

// Hurry makes a plan take at once the ways that it has for large sets, so that small worlds test
// them. With a small credit, the way up ends in the middle of a walk.
func (p *SetPlan) Hurry(credit int) {
	for t := range p.paces {
		p.paces[t] = pace{credit: credit, steady: 1 + credit, mostFound: p.paces[t].mostFound}
	}
	p.mostOneByOne = 0
}

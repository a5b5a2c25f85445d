package engine

// KeepAtMost lowers the size from which the resolved sets of a kind are given up.
func (r *Resolved) KeepAtMost(size int) { r.most = size }

// ReadAtOnce lowers the length from which a lookup leaves the rest of a list unread.
func (e *Engine) ReadAtOnce(n int) { e.longList = n }

// Hurry makes a plan take at once the ways that it has for large sets, so that small worlds test
// them. With a small credit, the way up ends in the middle of a walk, or is given up.
func (p *SetPlan) Hurry(credit int) {
	p.paces[groupTier] = pace{credit: credit, steady: 1 + credit, mostFound: paces[groupTier].mostFound}
	p.paces[partTier] = pace{credit: credit, steady: 1 + credit, mostFound: 3 + credit}
	p.mostOneByOne = 0
}

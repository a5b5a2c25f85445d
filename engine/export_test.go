package engine

// KeepAtMost lowers the size from which the resolved sets of a kind are given up.
func (r *Resolved) KeepAtMost(size int) { r.most = size }

// ReadAtOnce lowers the length from which a lookup leaves the rest of a list unread.
func (e *Engine) ReadAtOnce(n int) { e.longList = n }

// Hurry makes a plan take at once the ways that it has for large sets, so that small worlds test them.
func (p *SetPlan) Hurry() { p.downFirst, p.mostOneByOne = 0, 0 }

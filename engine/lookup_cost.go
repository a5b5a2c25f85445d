package engine

// LookupCost is the cost of a lookup, in questions to the Reader.
type LookupCost struct {
	Candidates int // candidates found; if the search failed, the sets that it had reached
	Finding    int // reads for finding them, with the checks on the way
	Checks     int // candidates that had to be checked
	Checking   int // reads for these checks

	Slowest      string // the candidate whose check took the most reads; "" if none was checked
	SlowestReads int

	Cached bool // the candidates were found by an earlier request
}

// collected records the cost of finding candidates.
func (c *LookupCost) collected(candidates, reads int) {
	if c != nil {
		c.Candidates = candidates
		c.Finding = reads
	}
}

// recalled records that an earlier request had found the candidates.
func (c *LookupCost) recalled(candidates int) {
	if c != nil {
		c.Candidates = candidates
		c.Cached = true
	}
}

// checked records the cost of checking one candidate.
func (c *LookupCost) checked(id string, reads int) {
	if c == nil {
		return
	}
	c.Checks++
	c.Checking += reads
	if c.Slowest == "" || reads > c.SlowestReads {
		c.Slowest = id
		c.SlowestReads = reads
	}
}

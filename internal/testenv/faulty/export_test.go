package faulty

// Lossy returns the number of open connections of which a hole has dropped something.
func (p *Proxy) Lossy() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := 0
	for l := range p.links {
		l.mu.Lock()
		if l.lost {
			n++
		}
		l.mu.Unlock()
	}
	return n
}

//go:build linux

package chaos

// checkDefault objects to a default read that lacks a write which was acknowledged before it began.
// Unlike a fully consistent read, it may lack what only another read has shown.
func (h *history) checkDefault(o *objections) {
	h.knowing(0, (*operation).write, func(op, newest *operation) {
		if op.Mode == modeDefault && op.at < newest.at {
			o.add("default", "%v: before it began, there was %v", op, newest)
		}
	})
}

package reason

import "errors"

// A request that is refused for its size costs its key no rate, whatever code its API gives the
// error. So a limit that is only found by evaluating the request must not be marked as oversize.

type marked struct{ error }

func (m marked) Unwrap() error { return m.error }

// MarkOversize returns an error with the text and status of err, which must not be nil.
func MarkOversize(err error) error { return marked{err} }

// IsOversize reports whether err is or wraps a result of MarkOversize.
func IsOversize(err error) bool {
	_, ok := errors.AsType[marked](err)
	return ok
}

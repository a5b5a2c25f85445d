package engine

import (
	"errors"
	"fmt"
	"strings"
)

// Candidates of a lookup that have no answer.
//
// The caveat of a candidate may fail, or its chain of relationships may be too
// long. That does not affect the other candidates. So a lookup skips it, returns
// all other results, and ends with the error of the first one that it skipped, so
// that an incomplete list is never taken for a complete one. A lookup that is read
// in pages remembers that candidate in the place where a page ends.

// OmittedError ends a paginated lookup if an earlier page has skipped a candidate that has an answer
// now. That page had another caveat context or revision, or came from a server with other limits.
type OmittedError struct{ Set string }

func (e *OmittedError) Error() string {
	return e.Set + " could not be evaluated for an earlier page, but can be now: restart from the first page"
}

// passed is the first candidate that a lookup skipped.
type passed struct {
	id  string // "" if none was skipped
	err error  // why it has no answer; nil if an earlier page skipped it
}

// over skips a candidate, if the error means that only this candidate has no
// answer. Otherwise it returns false, and the lookup has to end.
func (p *passed) over(id string, err error) bool {
	var failed *failure
	var tooDeep *DepthError
	var cycle *CycleError
	if !errors.As(err, &failed) && !errors.As(err, &tooDeep) && !errors.As(err, &cycle) {
		return false
	}
	if p.id == "" {
		p.id = id
		p.err = err
	}
	return true
}

// end returns the error that a lookup ends with, nil if no candidate was skipped.
// If an earlier page skipped the candidate, ask checks it again to find the error.
func (p *passed) end(name string, ask func(id string) error) error {
	if p.id == "" {
		return nil
	}
	if p.err == nil {
		p.err = ask(p.id)
	}
	if p.err == nil {
		return &OmittedError{Set: name}
	}
	if cycle := (*CycleError)(nil); errors.As(p.err, &cycle) { // the error names the sets itself
		return p.err
	}
	return fmt.Errorf("%s cannot be evaluated, and is the first omitted result: %w", name, p.err)
}

// placeMark separates the last id of a page from the candidate that was skipped. No
// id contains it. It sorts before every character of an id.
const placeMark = "\x00"

func placeOf(id, passed string) string {
	if passed == "" {
		return id
	}
	return id + placeMark + passed
}

// resumeAt splits the place where a page ended into the last id and the skipped
// candidate.
func resumeAt(place string) (after string, p passed) {
	after, p.id, _ = strings.Cut(place, placeMark)
	return after, p
}

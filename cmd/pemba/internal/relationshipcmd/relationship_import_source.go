package relationshipcmd

import (
	"bufio"
	"io"
	"iter"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
)

// source gives the relationships of an input, each checked, so that a fault
// names its line.
type source struct {
	in    *bufio.Reader
	check func(engine.Relationship) error
	lines int64 // that held a relationship
	found doubts

	tuples bool // as in lineParser

	// These may be nil.
	duplicates *duplicateFinder
	warnings   *doubtWarnings
	bar        *cli.Progress
}

func (s *source) relationships() iter.Seq2[engine.Relationship, error] {
	return func(yield func(engine.Relationship, error) bool) {
		found := &s.found
		parser := lineParser{objects: rowReader{doubts: found}, tuples: s.tuples}
		for l, err := range readRecords(s.in, found) {
			if err != nil {
				yield(engine.Relationship{}, err)
				return
			}
			s.lines++
			if strings.HasPrefix(l.Text, "{") { // which may have been cut out of an array
				l.Text = strings.TrimSuffix(l.Text, ",")
			}
			r, err := parser.parse(l.Text)
			if err == nil && s.tuples {
				r, err = asStored(r)
			}
			if err == nil {
				err = s.check(r)
			}
			if err != nil {
				s.warnings.print(found, s.bar) // NULL may be the cause
				yield(engine.Relationship{}, cli.Refusedf("%w", l.Fault(err)))
				return
			}
			found.endLine(l.Number, &r)
			if s.duplicates != nil && (s.tuples || allowsTrait(s.duplicates.schema, &r)) {
				s.duplicates.add(l.Number, &r)
			}
			if !yield(r, nil) {
				return
			}
		}
		s.warnings.print(found, s.bar)
	}
}

// sound gives relationships that are checked already.
func sound(found []engine.Relationship) iter.Seq2[engine.Relationship, error] {
	return func(yield func(engine.Relationship, error) bool) {
		for _, r := range found {
			if !yield(r, nil) {
				return
			}
		}
	}
}

// countedReader moves a bar by what is read.
type countedReader struct {
	io.Reader
	bar *cli.Progress
}

func (r *countedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.bar.Add(int64(n))
	return n, err
}

package backup

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/schema"
)

// Verify checks whether a store would accept a backup. It returns what the backup
// contains, or the first faults, joined. lines has the key for the sealed
// documents.
func Verify(name string, lines *Reader) (Head, End, error) {
	f, err := os.Open(name)
	if err != nil {
		return Head{}, End{}, err
	}
	defer func() { _ = f.Close() }() // the file was only read
	return VerifyStream(f, lines)
}

// VerifyStream is Verify for an open backup.
func VerifyStream(f io.Reader, lines *Reader) (Head, End, error) {
	j := &validator{lines: lines}
	records := chains{}
	visit := lines.Documents
	lines.Documents = func(d *Document) error {
		if err := records.add(d); err != nil || visit == nil {
			return err
		}
		return visit(d)
	}
	head, end, err := check(f, lines, j.add)
	if err == nil {
		err = errors.Join(records.end(), j.done())
	}
	return head, end, err
}

// mostFaults is the largest number of faults that are reported.
const mostFaults = 10

// validator checks the relationships of a backup against its schema. They must have the
// same order as in a store.
type validator struct {
	lines       *Reader
	schema      *schema.Schema
	constraints engine.ConstraintValidator
	any         bool
	last        engine.Relationship
	faults      []error
	more        int
}

func (j *validator) fault(err error) {
	if len(j.faults) < mostFaults {
		j.faults = append(j.faults, err)
	} else {
		j.more++
	}
}

// begin compiles the schema.
func (j *validator) begin() error {
	if j.schema != nil {
		return nil
	}
	var err error
	if j.schema, err = schema.Compile(j.lines.Head.Schema, schema.Options{Caveats: caveat.New()}); err != nil {
		return err
	}
	j.constraints = engine.ConstraintValidator{
		Constraints: func(t *schema.Type) []*schema.Constraint { return t.Constraints },
		Violated:    func(v engine.Violation) { j.fault(errors.New(v.String())) },
	}
	return nil
}

func (j *validator) add(r engine.Relationship) error {
	line := j.lines.Line
	if err := j.begin(); err != nil {
		return err
	}
	switch c := r.Compare(j.last); {
	case j.any && c == 0:
		return fmt.Errorf("line %d: %s appears twice", line, r.Key())
	case j.any && c < 0:
		return fmt.Errorf("line %d: %s comes after %s: the lines are not in order", line, r.Key(), j.last)
	}
	j.any = true
	j.last = r.Key()
	if err := engine.Validate(j.schema, r); err != nil {
		j.fault(fmt.Errorf("line %d: %w", line, err))
		return nil
	}
	j.constraints.Add(j.schema.Type(r.Resource.Type), r)
	return nil
}

func (j *validator) done() error {
	if err := j.begin(); err != nil {
		return err
	}
	j.constraints.Done()
	if j.more > 0 {
		j.faults = append(j.faults, fmt.Errorf("and %d more errors", j.more))
	}
	return errors.Join(j.faults...)
}

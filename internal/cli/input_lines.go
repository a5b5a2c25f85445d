package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"

	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
)

// MaxLine bounds a line of an input, in bytes. The longest relationship that
// can be stored is far shorter.
const MaxLine = 1 << 20

// InputLine is a line that holds something.
type InputLine struct {
	Number int // from 1
	Item   int // its position in a list, from 1, if it shares the line with the previous item
	Text   string
	cut    bool // the input ends here without a newline
}

// Fault names the line in an error of its content. A line that ends with the
// input and without a newline was probably cut off.
func (l InputLine) Fault(err error) error {
	if l.Item > 0 {
		return fmt.Errorf("line %d, item %d: %w", l.Number, l.Item, err)
	}
	if l.cut {
		return fmt.Errorf("line %d: %w (the input ends inside this line: it may be truncated)", l.Number, err)
	}
	return fmt.Errorf("line %d: %w", l.Number, err)
}

// ReadLines gives the lines of an input, trimmed, without blank ones and those
// that are comments. An error ends it; the line it came with has the number.
func ReadLines(r io.Reader) iter.Seq2[InputLine, error] {
	return func(yield func(InputLine, error) bool) {
		in := bufio.NewReaderSize(textfile.NewReader(r), MaxLine)
		for number := 1; ; number++ {
			data, err := in.ReadSlice('\n')
			l := InputLine{Number: number, cut: err == io.EOF}
			if err != nil && err != io.EOF {
				if errors.Is(err, bufio.ErrBufferFull) {
					err = Refusedf("line %d is longer than %d bytes", number, MaxLine)
				}
				yield(l, refusedIfNotText(err))
				return
			}
			l.Text = strings.TrimSpace(string(data))
			if !validationfile.NoRelationship(l.Text) && !yield(l, nil) {
				return
			}
			if l.cut {
				return
			}
		}
	}
}

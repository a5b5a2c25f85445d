package pgsource

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"math"
	"os"
)

const spoolMemory = 1 << 20

// spool is a list of lines that moves to a temporary file when it is large.
type spool struct {
	memory int // replaces spoolMemory
	lines  int
	tail   []byte
	file   *os.File
	err    error // of a write; each returns it
}

func (s *spool) add(line string) {
	s.lines++
	if s.tail = append(append(s.tail, line...), '\n'); len(s.tail) < cmp.Or(s.memory, spoolMemory) {
		return
	}
	if s.file == nil && s.err == nil {
		if s.file, s.err = os.CreateTemp("", "pemba-source-"); s.err == nil {
			_ = os.Remove(s.file.Name()) // so that a kill leaves nothing; on Windows, close removes it
		}
	}
	if s.err == nil {
		_, s.err = s.file.Write(s.tail)
	}
	s.tail = s.tail[:0]
}

func (s *spool) each(f func(line string) error) error {
	if s.err != nil {
		return fmt.Errorf("a large round needs space in TMPDIR: %w", s.err)
	}
	var in io.Reader = bytes.NewReader(s.tail)
	if s.file != nil {
		in = io.MultiReader(io.NewSectionReader(s.file, 0, math.MaxInt64), in)
	}
	// Unlike a Scanner, ReadString never passes off a partial line as complete.
	lines := bufio.NewReaderSize(in, min(64*s.lines, 64<<10))
	for range s.lines {
		line, err := lines.ReadString('\n')
		if err != nil {
			return fmt.Errorf("reading a temporary file: %w", err)
		}
		if err := f(line[:len(line)-1]); err != nil {
			return err
		}
	}
	return nil
}

func (s *spool) close() {
	if s.file != nil {
		_ = s.file.Close() // its content is no longer needed
		_ = os.Remove(s.file.Name())
	}
}

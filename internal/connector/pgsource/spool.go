package pgsource

import (
	"cmp"
	"fmt"
	"os"

	records "github.com/pemba-authz/pemba/internal/lib/spool"
)

const spoolMemory = 1 << 20

// spool is a list of lines that moves to TMPDIR when it is large.
type spool struct {
	memory int // replaces spoolMemory
	lines  int
	list   records.Spool
	err    error // of add; each returns it
}

func (s *spool) add(line string) {
	if s.lines == 0 {
		s.list.Config = records.Config{Dir: os.TempDir(), Memory: cmp.Or(s.memory, spoolMemory)}
	}
	s.lines++
	s.err = s.list.Add([]byte(line))
}

func (s *spool) each(f func(line string) error) error {
	if s.err != nil {
		return fmt.Errorf("a large round needs space in TMPDIR: %w", s.err)
	}
	return s.list.Each(func(line []byte) error { return f(string(line)) })
}

func (s *spool) close() {
	_ = s.list.Close() // its content is no longer needed
}

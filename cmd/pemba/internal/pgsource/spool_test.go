package pgsource

import (
	"fmt"
	"testing"
)

func TestSpoolOverflowsToFile(t *testing.T) {
	var s spool
	defer s.close()
	const lines = 2500
	for i := range lines {
		s.add(fmt.Sprintf("%1000d", i))
	}
	for range 2 {
		n := 0
		err := s.each(func(line string) error {
			if n++; line != fmt.Sprintf("%1000d", n-1) {
				return fmt.Errorf("unexpected line %q", line)
			}
			return nil
		})
		if err != nil || n != lines || s.file == nil {
			t.Fatalf("read %d lines from file %v: %v", n, s.file, err)
		}
	}
}

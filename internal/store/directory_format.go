package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/pemba-authz/pemba/internal/store/internal/fileio"
)

const (
	formatPrefix = "pemba store "
	formatLogged = 2 // the first of a release: the log keeps the small state

	// formatJournaled is formatLogged while the newest entries of that log are in a journal.
	formatJournaled = 3

	// formatOverflow is formatLogged once a key has overflowed. journalLine follows it while
	// there is a journal.
	formatOverflow = 4
	journalLine    = "journal\n"
)

func formatText(format int) string { return fmt.Sprintf("%s%d\n", formatPrefix, format) }

// features are what the format says about a store.
type features struct{ journal, overflow bool }

func (f features) text() string {
	switch {
	case f.overflow && f.journal:
		return formatText(formatOverflow) + journalLine
	case f.overflow:
		return formatText(formatOverflow)
	case f.journal:
		return formatText(formatJournaled)
	}
	return formatText(formatLogged)
}

func readFeatures(dir string) (features, error) {
	text, err := os.ReadFile(filepath.Join(dir, formatFile))
	if errors.Is(err, fs.ErrNotExist) {
		return features{}, nil
	}
	return parseFeatures(string(text)), err
}

func parseFeatures(text string) features {
	rest, overflow := strings.CutPrefix(text, formatText(formatOverflow))
	return features{journal: rest == journalLine || rest == formatText(formatJournaled), overflow: overflow}
}

// changingFeatures serializes the store and the log, which share the file and nothing else.
var changingFeatures sync.Mutex

func changeFeatures(dir string, change func(*features)) error {
	changingFeatures.Lock()
	defer changingFeatures.Unlock()
	before, err := readFeatures(dir)
	if err != nil {
		return err
	}
	after := before
	change(&after)
	if after == before {
		return nil
	}
	return fileio.Write(filepath.Join(dir, formatFile), after.text())
}

// Journaled reports whether the format of a data directory says that its log has a journal.
func Journaled(dir string) (bool, error) {
	f, err := readFeatures(dir)
	return f.journal, err
}

// SetJournaled changes the format of a data directory, which this process must have locked.
func SetJournaled(dir string, journaled bool) error {
	return changeFeatures(dir, func(f *features) { f.journal = journaled })
}

// formatUpgrade decides whether keys may overflow. An older release would take a marker for a stored
// relationship, so the directory gets formatOverflow before the first is written. A nil
// *formatUpgrade never allows it.
type formatUpgrade struct {
	dir     string // empty in memory
	allowed atomic.Bool
}

func (u *formatUpgrade) isAllowed() bool { return u != nil && u.allowed.Load() }

func (u *formatUpgrade) record() error {
	if u.dir == "" {
		return nil
	}
	return changeFeatures(u.dir, func(f *features) { f.overflow = true })
}

// AllowNewFormat tells the store that no release before 0.6.0 will open its directory again.
// Until then, all retained versions of a key share one table.
func (s *Store) AllowNewFormat() {
	s.config.upgrade.allowed.Store(true)
}

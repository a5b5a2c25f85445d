package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/pemba-authz/pemba/internal/store/internal/badgerguard"
)

// A start decides whether the directory is usable before Badger opens it, because Badger discards
// whatever it cannot read. It first surveys the files. If data that was durable may be missing, it
// then verifies the contents on a read-only mirror (open_trial.go).
//
// Invariants:
//
//   - Until the directory is accepted, no file changes, so a refusal can be repeated and a crash
//     loses no doubt. Only a lack of space makes an exception (open_leftovers.go).
//   - Everything up to the required revision was durable. A crash loses only later writes, so it
//     may cause a verification, but never a refusal.
//   - Nothing is verified after a crash that interrupted neither a table nor another start.

// survey is what a start knows before it changes anything.
type survey struct {
	files   *badgerguard.Survey // nil if the database has yet to be created
	durable Revision            // by the checkpoint

	// doubt says why the contents must be verified; "" if they need not be.
	doubt string

	// suspect is set if there are signs of damage, and not just of a crash. What looks like a
	// leftover may then be the only copy of some data.
	suspect bool
}

// takeSurvey checks all files of the current database.
func (s *Store) takeSurvey() (*survey, error) {
	durable, err := s.dir.durable()
	if err != nil {
		return nil, err
	}
	found := &survey{durable: durable}
	required := max(durable, s.state.head)
	unused, err := s.dir.unused()
	if err != nil || (unused && required == 0) {
		return found, err
	}
	records := loggedRecords{}
	found.files, err = badgerguard.TakeSurvey(s.dir.database(s.dir.identity), records.add)
	if err != nil {
		return nil, s.corrupt("the database "+s.dir.identity.name+" cannot be read", err)
	}
	newest := Revision(found.files.Newest)
	for _, log := range found.files.Logs {
		newest = max(newest, Revision(log.Newest))
	}
	if newest < required {
		return nil, s.behind(required, newest)
	}
	missing := records.firstMissing(Revision(found.files.Newest), required)
	for _, table := range found.files.Unlisted {
		if missing > 0 && Revision(table.Newest) >= missing { // even if the state hash is right, the history is not
			return nil, s.corrupt(fmt.Sprintf("revision %d is missing, because the manifest has lost table %s", missing, filepath.Base(table.Path)), nil)
		}
	}
	found.suspect = true
	switch {
	case missing > 0:
		found.doubt = fmt.Sprintf("revision %d was not found", missing)
	case found.files.TornList:
		found.doubt = "the manifest ends with an incomplete change"
	case s.checkWritten(newest) != nil:
		found.doubt = "the database is ahead of the log"
	default:
		found.suspect = false
		found.doubt = s.dir.doubtAfterCrash(found.files, required)
	}
	return found, nil
}

// doubtAfterCrash looks for what a crash can leave, but damage too.
func (d *directory) doubtAfterCrash(files *badgerguard.Survey, required Revision) string {
	if len(files.Unlisted) > 0 {
		return "the manifest does not list table " + filepath.Base(files.Unlisted[0].Path)
	}
	for i, log := range files.Logs {
		last := i == len(files.Logs)-1
		// The newest log has lost nothing that is required if it continues beyond that.
		if log.Cut && (!last || Revision(log.Newest) <= required) {
			return fmt.Sprintf("write-ahead log %d is incomplete", log.Number)
		}
		if !last && files.Logs[i+1].Number != log.Number+1 {
			return fmt.Sprintf("write-ahead log %d is missing", log.Number+1)
		}
	}
	for _, path := range []string{d.unverifiedPath(), filepath.Join(d.path, asideDir)} {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			return "an earlier start was not completed"
		}
	}
	return ""
}

// loggedRecords maps the revisions whose records are in write-ahead logs to their predecessors.
type loggedRecords map[Revision]Revision

func (r loggedRecords) add(key, value []byte) {
	if key[0] != tableChanges {
		return
	}
	if _, rev, chunk, err := splitChunk(key); err == nil && chunk == 0 {
		d := newDecoder(value)
		_, r[rev], _ = d.recordStart(rev)
	}
}

// firstMissing follows the records from a revision back to those in tables. It returns the revision
// at which that fails, or 0.
func (r loggedRecords) firstMissing(inTables, rev Revision) Revision {
	for rev > inTables {
		previous, ok := r[rev]
		if !ok || previous >= rev {
			return rev
		}
		rev = previous
	}
	return 0
}

func (s *Store) behind(written, found Revision) error {
	return s.corrupt(fmt.Sprintf("revision %d was written, and the newest found is %d", written, found), nil)
}

func (s *Store) checkWritten(newest Revision) error {
	if s.config.CheckWritten == nil {
		return nil
	}
	return s.config.CheckWritten(newest)
}

// logBytes returns the used size of the largest write-ahead log, and that of all.
func (v *survey) logBytes() (largest, total uint64) {
	if v.files == nil {
		return 0, 0
	}
	for _, log := range v.files.Logs {
		largest = max(largest, uint64(log.Bytes))
		total += uint64(log.Bytes)
	}
	return largest, total
}

package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/pemba-authz/pemba/internal/store/internal/badgerguard"
)

// trialDir holds a mirror of the database while a start verifies it.
const trialDir = "trial"

// settleDoubt verifies the database without changing it, and clears the doubt. If there can be no
// mirror, it records the doubt instead, and the database is verified after it was opened.
func (s *Store) settleDoubt(found *survey) (err error) {
	if found.doubt == "" {
		return nil
	}
	if s.config.Logger != nil {
		s.config.Logger.Info("verifying the stored data; the node starts afterward", "reason", found.doubt)
	}
	_, logs := found.logBytes()
	need := logs + smallFiles
	if err := s.makeRoom(found, need); err != nil {
		return err
	}
	mirror := filepath.Join(s.dir.path, trialDir)
	defer func() { err = errors.Join(err, badgerguard.RemoveMirror(mirror)) }()
	err = s.checkSpace(need)
	if err == nil {
		err = os.Mkdir(mirror, 0o700)
	}
	if err == nil {
		err = found.files.Mirror(mirror)
	}
	_, full := errors.AsType[*DiskFullError](err)
	full = full || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
	switch {
	case err == nil:
		found.doubt = ""
		return s.verifyMirror(mirror, found.durable)
	case found.suspect && full:
		return fmt.Errorf("free disk space first: %s, so the data must be verified: %w", found.doubt, err)
	}
	return s.dir.markUnverified()
}

func (s *Store) verifyMirror(dir string, durable Revision) (err error) {
	trial := &Store{config: s.config, state: s.state}
	b, err := openWith(backendOptions(dir, memTableSize).WithReadOnly(true).WithChecksumVerificationMode(surveyed), &trial.config)
	if err != nil {
		return s.corrupt("the database cannot be opened", err)
	}
	defer func() { err = errors.Join(err, b.close()) }()
	if err := b.loadOverflows(); err != nil {
		return s.corrupt("the database cannot be opened", err)
	}
	trial.current.Store(trial.newDatabase(s.dir.identity, b))
	if err := trial.loadState(durable); err != nil {
		return err
	}
	return trial.verifyAtStart()
}

// verifyAtStart compares the state at which the store opens with its hash. Later revisions are
// applied again anyway. Damage refuses the start, and is not reported in any other way.
func (s *Store) verifyAtStart() error {
	b := s.db().backend
	b.retired.Store(true)
	defer b.retired.Store(false)
	return b.view(s.state.head).checkContents(func(int) error { return nil })
}

package releases

import (
	"path/filepath"
	"strings"
)

const backupFile = "store.backup"

// backups makes a backup and restores it. That takes several commands, so only every third world
// has one.
func (e everyday) backups() {
	if e.turn%3 != 0 {
		return
	}
	flags := inTurn(e, [][]string{{}, {"--compress"}})
	e.require(named("backup", overCLI), action{strings.Join(flags, " "), func(s *side) (any, error) {
		return s.command(append([]string{"backup", "create", backupFile}, flags...)...)
	}})
	e.read(named("backup verification", overCLI), action{"", func(s *side) (any, error) {
		_, err := s.local("backup", "verify", backupFile)
		return nil, err
	}})
	switch e.turn / 3 % 3 {
	case 0:
		e.read(named("restore", overCLI), restore(backupFile))
	case 1:
		e.read(named("restore of the release's backup", overCLI), restore(filepath.Join(e.old.dir, backupFile)))
	case 2:
		e.read(named("online restore", overCLI), restoreOnline(backupFile))
	}
}

// restore returns the relationships of the restored directory, as the command line prints them.
func restore(file string) action {
	return action{"", func(s *side) (any, error) {
		if _, err := s.local("backup", "restore", file, "--data-dir", "restored", "--new-cluster"); err != nil {
			return nil, err
		}
		output, err := s.local("relationship", "export", "--data-dir", "restored")
		lines := []any{}
		for line := range strings.Lines(string(output)) {
			lines = append(lines, line)
		}
		return lines, err
	}}
}

// restoreOnline returns the relationships of a new server, after a restore into it.
func restoreOnline(file string) action {
	return action{"", func(s *side) (any, error) {
		empty, err := startSide(s.ctx, s.programs, s.dir)
		if err != nil {
			return nil, err
		}
		defer func() {
			empty.stop()
			s.exitedCPU += empty.exitedCPU
		}()
		if _, err := empty.command("backup", "restore", filepath.Join(s.dir, file)); err != nil {
			return nil, err
		}
		return reader{via: overGRPC}.export(1000).do(empty)
	}}
}

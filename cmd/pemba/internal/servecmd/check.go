package servecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/decisionlog"
)

// check returns the faults that would stop a start, except those that only the ports and the stored
// data reveal. It must not disturb a node that runs with the same settings.
func check(ctx context.Context, a *cli.App, f *serveFlags) error {
	log := cli.NewLogger(a.Stderr, f.logLevel, f.logFormat)
	s, err := f.prepare(ctx, a, log)
	if err != nil {
		return err
	}
	if err := f.checkComponents(s, log); err != nil {
		return cli.Usagef("%w", err)
	}
	return a.One([]string{"valid"}, cli.Item{Text: "the settings are valid", Cells: []string{"true"}, Value: map[string]bool{"valid": true}})
}

// checkComponents has the validations that a start reaches only as it opens each component.
func (f *serveFlags) checkComponents(s *settings, log *slog.Logger) error {
	faults := []error{s.replica.Check(), f.decisions.check()}
	if !f.inMemory {
		faults = append(faults, f.cluster.peerConfig(log).Check())
	}
	if !replica.Begun(f.dataDir) { // otherwise it depends on the stored schema
		s.first.portal = f.portal.on
		faults = append(faults, s.first.checkPortal())
	}
	return errors.Join(faults...)
}

// check does not create the log, because the node may run as another user.
func (f *decisionFlags) check() error {
	if f.to == "" {
		return nil
	}
	c, err := f.config()
	if err != nil {
		return err
	}
	c.To = decisionlog.ToWriter(io.Discard)
	if err := c.Check(); err != nil {
		return fmt.Errorf("--decision-log: %w", err)
	}
	if f.to == toStdout || f.to == toOTLP {
		return nil
	}
	if _, err := os.Stat(filepath.Dir(f.to)); err != nil {
		return fmt.Errorf("--decision-log %s: %w", f.to, err)
	}
	return nil
}

package replica

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/pemba-authz/pemba/internal/lib/durable"
	"github.com/pemba-authz/pemba/internal/store"
)

// The version limit is a setting of each member and not an entry of the log: it must be in
// force when the first member is upgraded, while the others cannot apply a new command.

// versionLimitFile records the limit, so that a command that opens the directory without
// the server's settings does not raise the version.
const versionLimitFile = "max-version"

// CheckMaxVersion returns an error unless a cluster can be held at the version.
func CheckMaxVersion(version int) error {
	switch {
	case version > 0 && version < minWritable:
		return fmt.Errorf("must be a cluster version of at least %d, because this release writes no earlier one; remove the setting", minWritable)
	case version <= 0 || version > maxFormat:
		return fmt.Errorf("must be a cluster version of at most %d, as shown by `pemba cluster status`", maxFormat)
	}
	return nil
}

// versionLimit returns the highest cluster version that this member allows.
func (c *Config) versionLimit() int { return cmp.Or(max(c.MaxVersion, 0), maxFormat) }

// loadVersionLimit records the configured limit in the directory, or adopts the recorded one.
func (c *Config) loadVersionLimit() error {
	name := filepath.Join(c.Dir, raftDir, versionLimitFile)
	var err error
	switch {
	case c.InMemory:
	case c.MaxVersion > 0:
		err = durable.WriteFile(name, fmt.Appendln(nil, c.MaxVersion))
	case c.MaxVersion < 0:
		err = os.Remove(name)
	default:
		c.MaxVersion, err = c.recordedVersionLimit()
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the cluster version limit in %s: %w", name, err)
	}
	c.foundVersion = min(c.foundVersion, c.versionLimit())
	return nil
}

func (c *Config) recordedVersionLimit() (int, error) {
	text, err := os.ReadFile(filepath.Join(c.Dir, raftDir, versionLimitFile))
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(strings.TrimSpace(string(text)))
}

// InheritVersionLimit adopts the limit recorded in dir, for a new directory that replaces it,
// unless MaxVersion is set. An invalid record is ignored, because dir may be damaged.
func (c *Config) InheritVersionLimit(dir string) {
	limit, err := (&Config{Dir: dir}).recordedVersionLimit()
	if c.MaxVersion == 0 && err == nil && CheckMaxVersion(limit) == nil {
		c.MaxVersion = limit
	}
}

// holdsBelow reports whether the limit excludes a version. Unlike loadVersionLimit, it may be called
// before the directory is locked.
func (c *Config) holdsBelow(version int) bool {
	if c.MaxVersion != 0 || c.InMemory {
		return c.versionLimit() < version
	}
	limit, err := c.recordedVersionLimit()
	return !errors.Is(err, fs.ErrNotExist) && limit < version
}

// allowFormat lets a store use its newest format once the cluster version rules out a rollback.
func (s *state) allowFormat(of *store.Store) {
	if s.version >= formatAging {
		of.AllowNewFormat()
	}
}

// raiseVersion applies the cluster version of the entry at rev.
func (s *state) raiseVersion(rev store.Revision, version int) {
	if s.version < formatDerivedSets && version >= formatDerivedSets {
		s.derivedSetsSince = rev
	}
	if s.version < formatStableGuards && version >= formatStableGuards {
		s.stableGuardsSince = rev
	}
	s.version = max(s.version, version)
}

// commonFormat returns the newest format that every member supports and allows; 0 unless
// all members answer.
func commonFormat(c *Cluster) int {
	newest := maxFormat
	for _, m := range c.Members {
		if !m.Reachable {
			return 0
		}
		newest = min(newest, m.MaxFormat, cmp.Or(m.VersionLimit, maxFormat))
	}
	return newest
}

// foundersVersion returns the version for a new cluster: the highest that the founders allow.
func (r *Replica) foundersVersion() int {
	version := r.config.foundVersion
	for _, s := range r.node.servers() {
		if s.ID == r.id {
			continue
		}
		if state, err := r.peers.askOne(r.ctx, string(s.Address), nil); err == nil {
			version = min(version, int(state.GetMaxFormat()), cmp.Or(int(state.GetVersionLimit()), maxFormat))
		}
	}
	return version
}

// raiseTo returns the command that raises the version of the cluster.
func raiseTo(version int) *command {
	return &command{kind: kindVersion, version: version, secret: secretFor(version)}
}

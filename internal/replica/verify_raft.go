package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/store"
)

// verifyFiles reads the log and the newest snapshot. If one is damaged, it marks the node, and
// returns a *store.CorruptError. rest may be nil.
func (n *node) verifyFiles(ctx context.Context, rest func(context.Context, int64) error) error {
	if !n.files.durable {
		return nil
	}
	err := n.verifyLog(ctx, rest)
	fault := logFault(err)
	if err == nil {
		fault, err = n.files.snapshots.fault()
	}
	if fault == "" {
		return err
	}
	n.damage.Mark(fault)
	return &store.CorruptError{Dir: n.config.Dir, Msg: fault}
}

// The work between two rests. Even the shortest sleep takes far longer than reading a small entry.
const (
	logStretchEntries = 1000
	logStretchBytes   = 1 << 20
)

func (n *node) verifyLog(ctx context.Context, rest func(context.Context, int64) error) error {
	f := n.files
	first, err := f.logs.FirstIndex()
	last, lastErr := f.logs.LastIndex()
	if err := errors.Join(err, lastErr); err != nil {
		return err
	}
	if n.only() && n.damage.Err() == nil { // no other node could serve, and nobody needs the earlier entries
		first = max(first, f.snapshots.newest.Load()+1)
	}
	var read int64 // since the last rest
	for index := max(first, 1); index <= last; index++ {
		var entry raft.Log
		err := f.sized.LogStore.GetLog(index, &entry) // past the cache
		if errors.Is(err, raft.ErrLogNotFound) {      // it was truncated meanwhile
			continue
		}
		read += int64(len(entry.Data))
		stretchEnds := index%logStretchEntries == 0 || read >= logStretchBytes || index == last
		if err == nil && rest != nil && stretchEnds {
			err = rest(ctx, read)
			read = 0
		}
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// fault returns how the newest snapshot is damaged, or "". Raft renames a snapshot only when it is
// complete, so every error but one of the system is damage.
func (s *snapshots) fault() (string, error) {
	all, err := os.ReadDir(s.dir)
	for _, e := range all {
		var term, index uint64
		if _, err := fmt.Sscanf(e.Name(), "%d-%d-", &term, &index); err != nil || filepath.Ext(e.Name()) == ".tmp" || index < s.newest.Load() {
			continue
		}
		_, contents, err := s.SnapshotStore.Open(e.Name())
		switch {
		case err == nil:
			_ = contents.Close() // it was only read
		case errors.Is(err, fs.ErrNotExist): // a newer one has replaced it
		case errors.As(err, new(*fs.PathError)):
			return "", err
		default:
			return fmt.Sprintf("raft snapshot %s cannot be read: %v", e.Name(), err), nil
		}
	}
	return "", err
}

// List implements raft.SnapshotStore. Raft skips a snapshot whose description is damaged, and then
// has none for a member that needs it.
func (s *snapshots) List() ([]*raft.SnapshotMeta, error) {
	all, err := s.SnapshotStore.List()
	if err != nil || len(all) > 0 || s.damaged == nil || s.dir == "" {
		return all, err
	}
	fault, err := s.fault()
	if fault != "" {
		s.damaged(fault)
	}
	return nil, err
}

// damageLog marks the node as damaged when an entry of its log cannot be read.
type damageLog struct {
	raft.LogStore
	found func(damage string)
}

// GetLog implements raft.LogStore.
func (l *damageLog) GetLog(index uint64, entry *raft.Log) error {
	err := l.LogStore.GetLog(index, entry)
	if fault := logFault(err); fault != "" {
		l.found(fault)
	}
	return err
}

// logFault returns the damage that an error of the log shows, or "".
func logFault(err error) string {
	if damage, ok := errors.AsType[*DamagedLogError](err); ok {
		return fmt.Sprintf("the log %s: %s", damage.File, damage.Msg)
	}
	return ""
}

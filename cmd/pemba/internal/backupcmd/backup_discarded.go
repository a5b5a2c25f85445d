package backupcmd

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/relationshipcmd"
	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/backup/archive"
	"github.com/pemba-authz/pemba/internal/change/discarded"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/store"
)

// discardedFile is inside the data directory, because in a container nothing beside it outlasts the restore.
const discardedFile = "discarded.jsonl"

// discardedList is the file of the changes that follow the target of a restore. Its methods accept nil.
type discardedList struct {
	path     string // in the directory of temporary files
	timeline string
	target   store.Revision
	end      store.Point
	tally    discarded.Tally
	gaps     []string
}

// listDiscarded lists what follows the head of scratch. It returns nil if nothing does.
func listDiscarded(ctx context.Context, c *archive.Catalog, key backup.Key, scratch *store.Store, work string) (*discardedList, error) {
	snap, err := scratch.Snapshot(0)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	list := &discardedList{path: filepath.Join(work, discardedFile), timeline: c.Timeline, target: snap.Revision(), end: c.End()}
	err = backup.Whole(list.path, func(f io.Writer) error {
		out := bufio.NewWriter(f)
		lines := json.NewEncoder(out)
		lines.SetEscapeHTML(false)
		d, err := newDescriber(ctx, snap, func(e *discarded.Entry) error {
			list.tally.Add(e)
			return lines.Encode(e)
		})
		if err != nil {
			return err
		}
		for delta, fault := range c.Later(ctx, key, list.target) {
			if fault != nil {
				list.gaps = append(list.gaps, fault.Error())
				err = d.gap(fault)
			} else {
				err = d.describe(ctx, delta)
			}
			if err != nil {
				return err
			}
		}
		return cmp.Or(ctx.Err(), out.Flush())
	})
	if err != nil {
		return nil, fmt.Errorf("listing the changes after the target: %w", err)
	}
	if len(list.tally.Counts) == 0 {
		return nil, nil
	}
	return list, nil
}

func (l *discardedList) counts() discarded.Counts {
	if l == nil {
		return nil
	}
	return l.tally.Counts
}

// moveInto puts the file into the new data, so that neither appears without the other.
func (l *discardedList) moveInto(dir string) error {
	if l == nil {
		return nil
	}
	return os.Rename(l.path, filepath.Join(dir, discardedFile))
}

// saveInWorkingDirectory only warns of a failure, because the server is already restored.
func (l *discardedList) saveInWorkingDirectory(a *cli.App) {
	if l == nil {
		return
	}
	name := fmt.Sprintf("discarded-%s-%d.jsonl", l.timeline, l.target)
	err := backup.Whole(name, func(w io.Writer) error {
		f, err := os.Open(l.path)
		if err != nil {
			return err
		}
		_, err = io.Copy(w, f)
		return errors.Join(err, f.Close())
	})
	if err == nil {
		l.note(a, name)
		return
	}
	l.noteCounts(a)
	a.Note("warning: their list could not be saved: %v; to get it, restore the same point with --data-dir and --new-cluster", err)
}

func (l *discardedList) noteCounts(a *cli.App) {
	a.Note("the restore discards %s, up to the backup's last revision %d of %s",
		l.tally.Counts.Text(discarded.Delete, discarded.Ban, discarded.Deactivation), l.end.Revision, timeparse.Format(l.end.Time()))
	relationshipcmd.NoteRevokingCommands(a, &l.tally)
	for _, gap := range l.gaps {
		a.Note("warning: it may discard more: %s", gap)
	}
}

// note says what the restore has discarded, and how to repeat it.
func (l *discardedList) note(a *cli.App, saved string) {
	if l == nil {
		return
	}
	l.noteCounts(a)
	a.Note("the later changes are in %s", saved)
	if l.tally.Counts.Text() != "" {
		a.Note("to repeat the revocations, run this without --dry-run, and with --except REVISION or FIRST..LAST for a mistake:\n"+
			"  pemba backup repeat-revocations %s --dry-run", strings.TrimSpace(cli.ShellWord(saved)+" "+a.TargetFlags()))
	}
}

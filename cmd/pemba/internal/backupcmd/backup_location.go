package backupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/backup/archive"
	"github.com/pemba-authz/pemba/internal/backup/objstore"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/store"
)

// isLocation reports whether an argument names a location of continuous backup, not a file.
func isLocation(name string) bool {
	info, err := os.Stat(name)
	return name != "-" && ((err == nil && info.IsDir()) || (err != nil && objstore.IsURL(name)))
}

// readCatalogs lists one history of a location, or all if history is "". There is at least one.
func readCatalogs(ctx context.Context, location, history string) ([]*archive.Catalog, error) {
	in, err := objstore.Open(location)
	if err != nil {
		return nil, cli.Usagef("%w", err)
	}
	names, err := archive.Timelines(ctx, in)
	switch {
	case err != nil:
		return nil, err
	case len(names) == 0:
		return nil, fmt.Errorf("%s has no continuous backup: specify the location of --backup-to, or the file of a single backup", location)
	case slices.Contains(names, history):
		names = []string{history}
	case history != "":
		return nil, cli.Usagef("--history %s: the location has only %s", history, strings.Join(names, ", "))
	}
	all := make([]*archive.Catalog, len(names))
	for i, name := range names {
		if all[i], err = archive.ReadCatalog(ctx, in, name); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// restorableJSON is a range of restorable revisions.
type restorableJSON struct {
	Timeline      string   `json:"history"`
	FirstRevision string   `json:"firstRevision"`
	LastRevision  string   `json:"lastRevision"`
	From          string   `json:"from"`
	Until         string   `json:"until"`
	FullBackups   int      `json:"fullBackups"`
	Bytes         int64    `json:"bytes"`
	Members       []string `json:"members,omitempty"`
}

func restorableItem(c *archive.Catalog, r archive.Range) cli.Item {
	d := restorableJSON{c.Timeline, fmt.Sprint(r.First.Revision), fmt.Sprint(r.Last.Revision), timeparse.Format(r.First.Time()), timeparse.Format(r.Until), r.FullBackups, r.Bytes, c.Members}
	text := fmt.Sprintf("%s: revisions %s to %s, %s to %s, %s, %s", d.Timeline, d.FirstRevision, d.LastRevision, d.From, d.Until, humanize.Count(d.FullBackups, "full backup"), humanize.Bytes(uint64(d.Bytes)))
	members := strings.Join(d.Members, " ")
	if members != "" {
		text += ", from " + members
	}
	return cli.Item{
		Text:  text,
		Cells: []string{d.Timeline, d.FirstRevision, d.LastRevision, d.From, d.Until, fmt.Sprint(d.FullBackups), fmt.Sprint(d.Bytes), members},
		Value: d,
	}
}

func listLocation(ctx context.Context, a *cli.App, location string) error {
	catalogs, err := readCatalogs(ctx, location, "")
	if err != nil {
		return err
	}
	out := a.List("history", "firstRevision", "lastRevision", "from", "until", "fullBackups", "bytes", "members")
	var verdict error
	for _, c := range catalogs {
		for _, r := range c.Ranges() {
			if err := out.Add(restorableItem(c, r)); err != nil {
				return err
			}
		}
		if err := c.Incomplete(); err != nil {
			a.Note("%s: %v", c.Timeline, err)
			verdict = cli.ErrNegative
		}
	}
	return cmp.Or(out.Close(), verdict)
}

// verifyLocation returns one result for each history.
func verifyLocation(ctx context.Context, a *cli.App, location, history string, key backup.Key) (results []verifiedBackupJSON, err error) {
	catalogs, err := readCatalogs(ctx, location, history)
	if err != nil {
		return nil, err
	}
	err = withScratchStore("", func(scratch *store.Store) error {
		for _, c := range catalogs {
			faults, err := c.Verify(ctx, scratch, key)
			if err != nil {
				return err
			}
			d := verifiedBackupJSON{File: location, Timeline: c.Timeline}
			if ranges := c.Ranges(); len(ranges) > 0 {
				d.Until = timeparse.Format(ranges[len(ranges)-1].Until)
			}
			var failed []error
			for _, fault := range faults {
				if errors.Is(fault, archive.ErrUnverified) {
					d.Unverified = append(d.Unverified, fault.Error())
				} else {
					failed = append(failed, fault)
				}
			}
			if len(failed) > 0 {
				d.Error = errors.Join(failed...).Error()
				d.needsKey = len(failed) == 1 && cli.Is[*backup.KeyError](failed[0])
			} else if err := d.rehearse(ctx, a, scratch); err != nil {
				return err
			}
			results = append(results, d)
		}
		return nil
	})
	return results, err
}

// withScratchStore calls use with a store in a temporary directory below parent.
func withScratchStore(parent string, use func(*store.Store) error) error {
	dir, err := makeTempDir(parent, "pemba-replay-")
	if err != nil {
		return err
	}
	scratch, err := store.OpenScratch(dir)
	if err == nil {
		err = errors.Join(use(scratch), scratch.Close())
	}
	return errors.Join(err, os.RemoveAll(dir))
}

func makeTempDir(parent, prefix string) (string, error) {
	dir, err := os.MkdirTemp(parent, prefix)
	if err != nil && parent == "" {
		err = fmt.Errorf("creating a temporary directory: %w; set TMPDIR to a writable directory with space for the data", err)
	}
	return dir, err
}

package undo

import (
	"context"
	"hash/maphash"
	"slices"

	"github.com/pemba-authz/pemba/server/store"
)

// A label ends a command with its last transaction. If the client never learned of that one, it
// repeats the command, and only the client knows that this is no new decision. It says so with a
// change ID. All revisions that labels or change IDs connect are one command.

// changeKey identifies the calls of one actor with one change ID, because another actor's call is a
// decision of its own.
type changeKey uint64

var changeSeed = maphash.MakeSeed()

func changeKeyOf(r *store.RecordReader) changeKey {
	return changeKey(maphash.String(changeSeed, r.Actor) ^ r.Label.ChangeID)
}

// changeIDs maps keys to their change IDs.
type changeIDs map[changeKey]uint64

func (ids changeIDs) add(r *store.RecordReader) {
	if r.Label.ChangeID != 0 {
		ids[changeKeyOf(r)] = r.Label.ChangeID
	}
}

// withChangeIDs returns the revisions after floor that may have one of some change IDs.
func withChangeIDs(src Source, floor store.Revision, ids []uint64) (l related) {
	if len(ids) > maxWantedCommands {
		l.addAll()
		return l
	}
	revisions, known := src.RevisionsLabeled(floor, ids)
	l.add(revisions, Range{floor, known})
	return l
}

// joinRepetitions extends the parts that read has found. The labels of each repetition can lead to
// further change IDs.
func (c *commands) joinRepetitions(ctx context.Context, src Source, config *Config) error {
	searched := map[changeKey]bool{}
	for found := c.changeIDs; ; {
		var ids []uint64
		for key, id := range found {
			if !searched[key] {
				searched[key] = true
				ids = append(ids, id)
			}
		}
		if len(ids) == 0 {
			return nil
		}
		others, err := c.findRepetitions(ctx, src, config, ids, found)
		if err != nil {
			return err
		}
		if err := others.read(ctx, src, config); err != nil {
			return err
		}
		c.join(others.parts)
		c.truncated = max(c.truncated, others.truncated)
		found = others.changeIDs
	}
}

// findRepetitions joins the revisions that share a wanted key. It returns those whose labels have
// not been followed.
func (c *commands) findRepetitions(ctx context.Context, src Source, config *Config, ids []uint64, wanted changeIDs) (*commands, error) {
	floor, _, err := src.Retained()
	if err != nil {
		return nil, err
	}
	others := newCommands()
	byKey := map[changeKey][]part{}
	candidates := withChangeIDs(src, floor, ids)
	for r, err := range candidates.records(ctx, src, config, floor, src.Revision()) {
		if err != nil {
			return nil, err
		}
		key := changeKeyOf(r)
		if r.Label.ChangeID == 0 || wanted[key] != r.Label.ChangeID {
			continue
		}
		byKey[key] = append(byKey[key], part{revision: r.Revision, actor: r.Actor, changes: r.Len})
		_, isPart := c.find(r.Revision)
		if _, added := slices.BinarySearch(c.added, r.Revision); !isPart && !added {
			others.add(&Record{RecordReader: r})
		}
		if err := r.Err(); err != nil {
			return nil, err
		}
	}
	var shared []part
	for _, parts := range byKey {
		if len(parts) > 1 {
			shared = append(shared, parts...)
		}
	}
	c.join(shared)
	return others, nil
}

// join adds parts that no revision implies, so that only a wider selection includes them.
func (c *commands) join(parts []part) {
	var joined []part
	for _, p := range parts {
		if _, known := c.find(p.revision); !known {
			p.implied = false
			joined = append(joined, p)
		}
	}
	c.parts = append(c.parts, joined...)
	slices.SortFunc(c.parts, compareParts)
}

// FirstChange returns the oldest retained revision with a change ID that changed anything, or 0.
func FirstChange(ctx context.Context, src Source, id uint64, pause func(context.Context) error) (first store.Revision, _ error) {
	err := fromFloor(func() error {
		floor, _, err := src.Retained()
		if err != nil {
			return err
		}
		candidates := withChangeIDs(src, floor, []uint64{id})
		for r, err := range candidates.records(ctx, src, &Config{Pause: pause}, floor, src.Revision()) {
			if err != nil {
				return err
			}
			if r.Label.ChangeID == id && r.Len > 0 {
				first = r.Revision
				break
			}
		}
		return nil
	})
	return first, err
}

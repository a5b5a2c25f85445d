package undo

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/internal/store"
)

// An undo leaves alone what a later command has decided, so its changes do not show all that it
// covers. Suppose that one mistake lifts a ban, and another deletes the document. The undo of the
// first writes nothing. Without the second, it would have restored the ban, so the undo of the second
// must restore it together with the grant.
//
// Such an undo therefore begins with an empty revision that records its selection. For the undo of any
// earlier revision, it is then a *standing* undo. See standing_inherit.go for what that adds to a plan,
// and standing_safety.go for what it prevents.

// These and the JSON of standingSelection are stored in the history. Clients cannot choose a label.
const (
	standingLabel uint64 = 1
	standingKey          = "pemba-undo"
)

// standingSelection is the stored form of a Selection.
type standingSelection struct {
	Namespace   store.Namespace `json:"namespace,omitempty"`
	Ranges      []Range         `json:"ranges"`
	Actor       string          `json:"actor,omitempty"`
	Filters     []store.Filter  `json:"filters,omitempty"`
	Whole       bool            `json:"whole,omitempty"`
	Ineffective bool            `json:"ineffective,omitempty"`
	Excludes    bool            `json:"excludes,omitempty"` // any subject

	// Of the revisions that it selected. A scoped key's range may span those of other actors.
	Actors  []string `json:"actors"`
	Changes int      `json:"changes"`

	// Updates is the size of the plan, if that skips only what later commands have decided.
	Updates  int  `json:"updates,omitempty"`
	Inherits bool `json:"inherits,omitempty"` // any ban

	RestoresAll bool `json:"restores_all,omitempty"` // see Plan.restoresAll

	// See standing_expired.go.
	Overlaps string   `json:"overlaps,omitempty"`
	Blockers string   `json:"blockers,omitempty"` // those that kept it from restoring a ban
	Bans     [][]byte `json:"bans,omitempty"`     // the entryKey of each; none if they are too many
}

type standingUndo struct {
	Selection
	revisions   string   // as requested
	actors      []string // nil for any
	size        int      // in changes
	updates     int
	inherits    bool
	restoresAll bool
	excludes    bool
	record      cause          // in the tables of the plan; zero if the undo needed none
	ranAt       store.Revision // that of its record, or else its last

	expired            bool // any of its revisions has left the history
	overlaps, blockers []Range
	bans               [][]byte
}

// RecordSelection makes the undo a standing one, if it overlaps a later command or may continue
// another standing undo. Call it before each transaction, so that an interruption loses nothing, and
// at the end.
func (p *Plan) RecordSelection(ctx context.Context, t Target) error {
	if p.recorded || (!p.hasCovered() && len(p.standing) == 0) {
		return nil
	}
	p.recorded = true
	var text []byte
	err := t.Read(ctx, func(src Source) (err error) {
		text, err = p.newRecord(ctx, src)
		return err
	})
	if err != nil || text == nil {
		return err
	}
	return t.Record(ctx, store.Transaction{
		Metadata: map[string]any{standingKey: string(text)},
		Label:    store.Label{ID: standingLabel, First: true},
	})
}

// OnlyRecords is for a plan without updates. It reports whether RecordSelection would change what
// later undos write.
func (p *Plan) OnlyRecords(ctx context.Context, src Source) (bool, error) {
	if !p.hasCovered() && (!p.trimmed || len(p.standing) == 0) {
		return false, nil
	}
	text, err := p.newRecord(ctx, src)
	return text != nil, err
}

// newRecord returns nil if an earlier run has written the same.
func (p *Plan) newRecord(ctx context.Context, src Source) ([]byte, error) {
	own := p.storedSelection()
	text, err := json.Marshal(own)
	if err := cmp.Or(err, p.Err()); err != nil {
		return nil, err
	}
	repeated := false
	err = p.eachStanding(ctx, src, max(p.lastCover, p.first.revision), func(_ *store.RecordReader, earlier *standingSelection) error {
		if own.Updates == 0 { // the earlier run has written them
			earlier.Updates = 0
			earlier.Inherits = own.Inherits
		}
		earlierText, err := json.Marshal(earlier)
		repeated = repeated || bytes.Equal(earlierText, text)
		return err
	})
	if err != nil || repeated {
		return nil, err
	}
	return text, nil
}

func (p *Plan) storedSelection() *standingSelection {
	s := &p.requested
	stored := &standingSelection{
		Namespace: p.config.Namespace, Ranges: s.Ranges, Actor: s.Actor, Filters: s.Filters,
		Whole: s.Whole, Ineffective: s.Ineffective, Excludes: len(s.Excluded) > 0,
		Actors: slices.Sorted(maps.Keys(p.actors)), Changes: p.changes, Inherits: p.InheritedBans > 0, RestoresAll: p.restoresAll(),
		Overlaps: p.overlapsOf(func(*entry) bool { return true }), Blockers: p.overlapsOf(p.skipsBan), Bans: p.skippedBans(),
	}
	if !p.trimmed {
		counts, _ := p.Summary(0)
		stored.Updates = int(counts[Restored] + counts[Reverted] + counts[Deleted])
	}
	return stored
}

// restoresAll reports whether the plan has no reason to withhold a grant, other than a conflict.
func (p *Plan) restoresAll() bool {
	if len(p.selection.Filters) > 0 || p.Excludes() || p.OtherRevisions > 0 || p.doubtful || p.trimmed {
		return false
	}
	for e := range p.selected {
		if e.revoked.exists() {
			return false
		}
	}
	return true
}

func (p *Plan) eachStanding(ctx context.Context, src Source, after store.Revision, f func(*store.RecordReader, *standingSelection) error) error {
	var candidates related
	revisions, known := src.RevisionsLabeled(after, []uint64{standingLabel})
	candidates.add(revisions, Range{after, known})
	for r, err := range candidates.records(ctx, src, p.config, after, src.Revision()) {
		if err != nil {
			return err
		}
		if r.Label.ID != standingLabel {
			continue
		}
		text, _ := r.Metadata()[standingKey].(string)
		if err := r.Err(); err != nil {
			return err
		}
		var stored standingSelection
		if err := json.Unmarshal([]byte(text), &stored); err != nil {
			return fmt.Errorf("reading the undo of revision %d: %w", r.Revision, err)
		}
		if err := f(r, &stored); err != nil {
			return err
		}
	}
	return nil
}

// readStanding finds the standing undos. One that begins while the plan is written counts as later.
func (p *Plan) readStanding(ctx context.Context, src Source) error {
	return p.eachStanding(ctx, src, p.first.revision, func(r *store.RecordReader, stored *standingSelection) error {
		s := Selection{Ranges: stored.Ranges, Actor: stored.Actor, Filters: stored.Filters, Whole: stored.Whole, Ineffective: stored.Ineffective}
		s.merge()
		isOwn := s.Revisions() == p.revisions && !slices.ContainsFunc(stored.Actors, func(a string) bool { return !p.actors[a] })
		isUndone := p.selection.single[r.Revision] || p.redoes[s.Revisions()]
		if stored.Namespace != p.config.Namespace || isOwn || isUndone {
			return nil
		}
		p.standing = append(p.standing, &standingUndo{
			Selection: s, revisions: s.Revisions(), actors: stored.Actors, size: stored.Changes, updates: stored.Updates, inherits: stored.Inherits,
			restoresAll: stored.RestoresAll, excludes: stored.Excludes, record: p.newCause(r.Revision, r.Time, authorOf(r)),
			overlaps: parseRevisions(stored.Overlaps), blockers: parseRevisions(stored.Blockers), bans: stored.Bans, ranAt: r.Revision,
		})
		return nil
	})
}

// allUndos returns the standing undos that were not withdrawn, and those after a revision that needed
// no record because they overlapped nothing. written has their revisions. It reads every record's head.
func (p *Plan) allUndos(ctx context.Context, src Source, after store.Revision) (undos standingUndos, written related, _ error) {
	t := newRetractions(after)
	if err := p.readUndos(ctx, src, &t); err != nil {
		return nil, related{}, err
	}
	undos = slices.DeleteFunc(slices.Clone(p.standing), func(s *standingUndo) bool { return p.isWithdrawn(s, &t) })
	for revisions, u := range t.undos {
		if p.redoes[revisions] || t.isUndone(u) || t.isRedo(u) {
			continue
		}
		if !slices.ContainsFunc(p.standing, func(s *standingUndo) bool { return s.revisions == revisions }) {
			s := p.unrestricted(revisions, u)
			if s == nil {
				continue
			}
			s.merge()
			undos = append(undos, &standingUndo{Selection: *s, revisions: revisions, size: u.changes, ranAt: u.own[len(u.own)-1].Last})
		}
		written.ranges = append(written.ranges, u.own...)
	}
	return undos, related{mergeRanges(written.ranges)}, nil
}

// finishedRecord returns the record of an undo that had no filter or exclusion, and has written its
// whole plan. It returns nil if there is none.
func (p *Plan) finishedRecord(ctx context.Context, src Source, revisions string, u *laterUndo) (*standingUndo, error) {
	for _, s := range p.standing {
		if s.revisions == revisions && s.updates == u.changes && s.updates > 0 && len(s.Filters) == 0 && !s.excludes {
			return s, s.resolve(ctx, src, p.config)
		}
	}
	return nil, nil
}

// isWithdrawn reports whether all that a standing undo wrote was undone after its record.
func (p *Plan) isWithdrawn(s *standingUndo, t *retractions) bool {
	u := t.undos[s.revisions]
	if u == nil {
		return false
	}
	for revisions, redo := range t.undos {
		complete := redo.namesAny(u.own) && redo.changes >= u.changes && p.unrestricted(revisions, redo) != nil
		if complete && redo.own[0].First > s.record.revision && !t.isUndone(redo) {
			return true
		}
	}
	return false
}

// resolve limits the ranges to the retained history, and adds the revisions that Whole selects.
func (u *standingUndo) resolve(ctx context.Context, src Source, config *Config) error {
	floor, _, err := src.Retained()
	if err != nil {
		return err
	}
	u.expired = u.expired || u.Ranges[0].First <= floor
	u.Ranges = slices.DeleteFunc(u.Ranges, func(r Range) bool { return r.Last <= floor })
	if len(u.Ranges) == 0 {
		return nil
	}
	u.Ranges[0].First = max(u.Ranges[0].First, floor+1)
	if !u.Whole {
		return nil
	}
	named, err := u.commands(ctx, src, config)
	if err != nil {
		return err
	}
	// A command that was repeated after its undo stands again.
	named.parts = slices.DeleteFunc(named.parts, func(p part) bool { return p.revision > u.ranAt })
	u.Ranges = named.extend(u.Ranges)
	u.Whole = false // once is enough
	return nil
}

// omits reports whether the undo has selected a revision. That includes the possible repetitions in a
// range, which protect no mistaken access; see restrictUndecided. An undo without a record had none.
func (u *standingUndo) omits(r *Record) bool {
	if !u.covers(r) {
		return false
	}
	if u.single[r.Revision] {
		return true
	}
	if u.actors != nil {
		return slices.Contains(u.actors, r.Actor)
	}
	continues := r.Label.ID != 0 && (r.Label.More || !r.Label.First)
	return u.selects(r) || continues
}

// changes selects what the undo has undone in the revisions that it omits.
func (u *standingUndo) changes(in store.Namespace) store.Selector {
	if len(u.Filters) == 0 {
		return store.Select(store.Filter{Namespace: in})
	}
	return store.Select(u.Filters...)
}

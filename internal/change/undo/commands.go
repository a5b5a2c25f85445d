package undo

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

// A command is what a user asked for once: a write, or all transactions of a large change,
// including those of an interrupted call that was repeated. Its transactions have one store.Label.
// A delete needs none, because its actor and its filters identify it, also across pages.
// commands_repeated.go adds the repetitions of a call that had already ended.

// maxWantedCommands bounds the commands that are looked up in the store's index. With more, the
// whole history is read.
const maxWantedCommands = 1 << 15

// label has no ID for a revision that is a call by itself.
func (r *Record) label() store.Label {
	if r.Label.ID != 0 || len(r.deletions()) == 0 {
		return r.Label
	}
	var l store.Label
	identity := join(r.Actor)
	for _, d := range r.deletions() {
		identity = append(identity, filterID(d.Filter)+"\n"...)
		l.More = l.More || d.More
	}
	sum := sha256.Sum256(identity) // Plan.EndUnfinished stores it, so it must not change
	l.ID = max(binary.BigEndian.Uint64(sum[:]), standingLabel+1)
	return l
}

func filterID(f store.Filter) string {
	subject := cmp.Or(f.Subject, &store.SubjectFilter{})
	id := join(string(f.Namespace), f.ResourceType, f.ResourceID, f.ResourceIDPrefix, f.Relation, subject.Type, subject.ID)
	if subject.Relation != nil {
		id = append(id, join(*subject.Relation)...)
	}
	return string(id)
}

// part is a revision of a command that has several.
type part struct {
	revision store.Revision
	author   author
	changes  int
	call     int  // counts the calls of the command
	implied  bool // its call has a revision that was passed to commands.add, or has changed nothing
}

func compareParts(a, b part) int { return cmp.Compare(a.revision, b.revision) }

// commands finds all revisions of the commands to which some revisions belong.
type commands struct {
	parts      []part         // ascending; the result of resolve
	truncated  store.Revision // the oldest retained part of a command that began earlier; 0 for none
	unfinished []uint64       // the labels that a repetition would continue

	// The runs that have an added revision and a change ID.
	identified []*labeledRun // the result of read
	unlabeled  []*labeledRun

	added    []store.Revision // ascending
	deleters map[string]bool
	wanted   map[uint64]store.Revision // the first added revision of each label, up to maxWantedCommands
	labels   []uint64
	filters  []store.Filter
}

func newCommands() *commands {
	return &commands{deleters: map[string]bool{}, wanted: map[uint64]store.Revision{}}
}

// commands resolves the commands of the selected revisions.
func (s *Selection) commands(ctx context.Context, src Source, config *Config) (*commands, error) {
	named := newCommands()
	for reader, err := range (&related{s.Ranges}).records(ctx, src, config, s.Ranges[0].First-1, src.Revision()) {
		if err != nil {
			return nil, err
		}
		if r := (&Record{RecordReader: reader}); s.covers(r) {
			named.add(r)
		}
	}
	return named, named.resolve(ctx, src, config)
}

// add takes revisions in ascending order.
func (c *commands) add(r *Record) {
	l := r.label()
	if l.ID == 0 && l.ChangeID != 0 {
		run := &labeledRun{}
		run.append(r.RecordReader, l)
		c.unlabeled = append(c.unlabeled, run)
	}
	if l.ID == 0 {
		return
	}
	c.added = append(c.added, r.Revision)
	if r.Label.ID == 0 {
		c.deleters[r.Actor] = true
	}
	if c.wanted[l.ID] != 0 || c.wantsAll() {
		return
	}
	c.wanted[l.ID] = r.Revision
	c.labels = append(c.labels, l.ID)
	if r.Label.ID == 0 {
		c.filters = append(c.filters, r.deletions()[0].Filter)
	}
}

func (c *commands) wantsAll() bool { return len(c.wanted) == maxWantedCommands }

// candidates returns the revisions that may be parts.
func (c *commands) candidates(src Source, floor store.Revision) (l related) {
	if c.wantsAll() {
		l.addAll()
		return l
	}
	revisions, known := src.RevisionsLabeled(floor, c.labels)
	l.add(revisions, Range{floor, known})
	if len(c.filters) > 0 {
		none := func(func(engine.Relationship) bool) {}
		revisions, known = src.RequestsFor(floor, none, c.filters)
		l.add(revisions, Range{floor, known})
	}
	return l
}

// labeledRun has the revisions of one label up to its end, or one revision without a label.
type labeledRun struct {
	parts     []part
	calls     int
	added     map[int]bool // the calls that have an added revision
	truncated bool
	label     store.Label // of the last revision that has been read
	continued bool        // see Run.End
	changed   bool

	changeID uint64    // the last of its revisions; 0 for none
	key      changeKey // likewise
}

func (run *labeledRun) append(r *store.RecordReader, l store.Label) {
	if l.First {
		run.calls++
	}
	run.parts = append(run.parts, part{revision: r.Revision, author: authorOf(r), changes: r.Len, call: run.calls})
	run.label = l
	run.continued = r.Label.First && r.Len == 0 && r.Metadata()[continuedKey] != nil
	run.changed = run.changed || r.Len > 0
	run.changeID = cmp.Or(r.Label.ChangeID, run.changeID)
	run.key = cmp.Or(changeKeyOf(r), run.key)
}

func (run *labeledRun) revisions() []Range {
	all := make([]Range, len(run.parts))
	for i, p := range run.parts {
		all[i] = Range{p.revision, p.revision}
	}
	return all
}

// resolve reads the history from the floor, because an interrupted call may be of any age.
func (c *commands) resolve(ctx context.Context, src Source, config *Config) error {
	return fromFloor(func() error {
		c.parts = nil
		c.identified = nil
		c.unfinished = nil
		if err := c.read(ctx, src, config); err != nil {
			return err
		}
		return c.joinRepetitions(ctx, src, config)
	})
}

// fromFloor repeats a read of the oldest records if the floor has just risen.
func fromFloor(read func() error) (err error) {
	const attempts = 3
	for range attempts {
		err = read()
		if !errors.As(err, new(*store.ExpiredRevisionError)) {
			break
		}
	}
	return err
}

// read finds the parts that share a label with an added revision.
func (c *commands) read(ctx context.Context, src Source, config *Config) error {
	if len(c.added) == 0 {
		return nil
	}
	floor, _, err := src.Retained()
	if err != nil {
		return err
	}
	open := map[uint64]*labeledRun{}
	unfinished := 0 // open commands that have an added revision
	end := func(id uint64) {
		if c.collect(open[id]) {
			unfinished--
		}
		delete(open, id)
	}
	candidates := c.candidates(src, floor)
	for reader, err := range candidates.records(ctx, src, config, floor, src.Revision()) {
		if err != nil {
			return err
		}
		if reader.Revision > c.added[len(c.added)-1] && unfinished == 0 {
			break
		}
		if reader.Label.ID == 0 && !c.deleters[reader.Actor] {
			continue
		}
		l := (&Record{RecordReader: reader}).label()
		if err := reader.Err(); err != nil {
			return err
		}
		if l.ID == 0 || (c.wanted[l.ID] == 0 && !c.wantsAll()) {
			continue
		}
		if ended := open[l.ID]; ended != nil && !ended.label.More && l.First {
			end(l.ID)
		}
		command := open[l.ID]
		if command == nil {
			command = &labeledRun{truncated: reader.Label.ID != 0 && !l.First}
			open[l.ID] = command
		}
		command.append(reader, l)
		if _, added := slices.BinarySearch(c.added, reader.Revision); added {
			if command.added == nil {
				command.added = map[int]bool{}
				unfinished++
			}
			command.added[command.calls] = true
		}
		if !l.More && command.calls <= 1 { // otherwise a retry may have overtaken a call that is still running
			end(l.ID)
		}
	}
	for id, command := range open {
		if c.collect(command) && command.label.More {
			c.unfinished = append(c.unfinished, id)
		}
	}
	slices.SortFunc(c.parts, compareParts)
	return nil
}

// collect reports whether a command has an added revision, and then keeps its parts.
func (c *commands) collect(command *labeledRun) bool {
	if command.added == nil {
		return false
	}
	if command.changeID != 0 {
		c.identified = append(c.identified, command)
	}
	if command.truncated {
		c.truncated = command.parts[0].revision
	}
	if len(command.parts) == 1 {
		return true
	}
	effective := map[int]bool{}
	for _, p := range command.parts {
		effective[p.call] = effective[p.call] || p.changes > 0
	}
	for _, p := range command.parts {
		p.implied = command.added[p.call] || !effective[p.call]
		c.parts = append(c.parts, p)
	}
	return true
}

func (c *commands) find(rev store.Revision) (_ part, found bool) {
	i, found := slices.BinarySearchFunc(c.parts, rev, func(p part, rev store.Revision) int { return cmp.Compare(p.revision, rev) })
	if !found {
		return part{}, false
	}
	return c.parts[i], true
}

// extend returns the union of some ranges and the parts.
func (c *commands) extend(ranges []Range) []Range {
	all := slices.Clone(ranges)
	for _, p := range c.parts {
		all = append(all, Range{p.revision, p.revision})
	}
	return mergeRanges(all)
}

package cascade

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"iter"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/spool"
)

// A safe order may delete an object's link to its parent before its other relationships, such as
// its bans. After an interruption, nothing would lead to that object. So a cascade of several
// transactions first stores its objects in a journal, and removes that after its last transaction.
// A page of the journal is a document with an array of "TYPE:ID". An owned object has ownedMark in
// front, because a reference that is added later must still keep it once its owner's link is deleted.
//
// The journal speaks for an object only while the cascade was the last to change its parents. After
// an undo, for example, its links decide again.

// JournalPrefix begins the keys of all journals.
const JournalPrefix = "pemba/cascades/"

// ownedMark begins no type. Only cascades with owning relations use it.
const ownedMark = ">"

// journalEntry is the state of an object of the journal.
type journalEntry struct {
	editor Editor // who has last decided its parents or owners
	owned  bool
}

// pageBytes leaves room for one more id in a document.
const pageBytes = 40 << 10

// Journal returns the prefix of the keys of one cascade's journal. within begins with JournalPrefix.
func Journal(within, identity string) string {
	sum := sha256.Sum256([]byte(identity))
	return fmt.Sprintf("%s%x/", within, sum[:16])
}

// Resume adds the objects of a page. Those that have got a surviving parent since are kept.
func (s *Set) Resume(page []byte) error {
	var objects []string
	if err := json.Unmarshal(page, &objects); err != nil {
		return fmt.Errorf("reading the journal of an interrupted cascade: %w", err)
	}
	for _, text := range objects {
		o, owned := strings.CutPrefix(text, ownedMark)
		if int(s.journal.Add(o)) == len(s.listed) {
			s.listed = append(s.listed, journalEntry{ByCascade, owned})
		}
	}
	return s.Err()
}

// Editor is the origin of a change since the journal began.
type Editor uint8

// The origins of a change.
const (
	ByCascade Editor = iota
	ByUndo           // an undo has restored what was deleted since then
	ByRedo           // an undo has deleted what was created since then
	ByOther
)

// then gives an object back to the cascade if only an undo and its reversal have changed its parents.
// No link leads to it any longer, so its remaining grants would otherwise survive.
func (e Editor) then(next Editor) Editor {
	switch {
	case next == ByCascade, next == ByRedo && e != ByOther:
		return ByCascade
	case next == ByUndo && e != ByOther:
		return ByUndo
	}
	return ByOther
}

// Changed takes the changes since the journal began, in order. It reports whether one concerns
// an object of the journal.
func (s *Set) Changed(r *engine.Relationship, by Editor) bool {
	n, listed := s.journal.Find(r.Resource.String())
	if listed && s.NamesParent(r) {
		s.listed[n].editor = s.listed[n].editor.then(by)
	}
	if s.NamesOwned(r) {
		if n, ownedListed := s.journal.Find(r.Subject.Object.String()); ownedListed {
			s.listed[n].editor = s.listed[n].editor.then(by)
			return true
		}
	}
	return listed || r.Resource == s.Root
}

// reachJournal adds the objects for which the journal still speaks.
func (s *Set) reachJournal() {
	for n, entry := range s.listed {
		if entry.editor == ByCascade {
			s.reach(s.journal.At(uint32(n)), entry.owned)
		}
	}
	s.journaled = s.reached.Len()
	s.err = cmp.Or(s.Err(), s.journal.Close())
	s.journal = spool.Dictionary{}
}

// NewPages yields pages with the deleted objects that the journal lacks.
func (s *Set) NewPages() iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for s.journaled < len(s.states) {
			var objects []json.RawMessage
			for size := 0; size < pageBytes && s.journaled < len(s.states); s.journaled++ {
				if s.states[s.journaled].fate == deleted {
					// The ids of a store can need escapes, which take up to six times the space.
					o, _ := json.Marshal(s.journalText(uint32(s.journaled))) // every string has an encoding
					objects = append(objects, o)
					size += len(o) + len(",")
				}
			}
			if len(objects) > 0 && !yield(json.Marshal(objects)) {
				return
			}
		}
	}
}

func (s *Set) journalText(n uint32) string {
	if s.isOwned(n) {
		return ownedMark + s.reached.At(n)
	}
	return s.reached.At(n)
}

package cascade

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"iter"
)

// A safe order may delete an object's link to its parent before its other relationships, such as
// its bans. After an interruption, nothing would lead to that object. So a cascade of several
// transactions first stores its objects in a journal, and removes that after its last transaction.
// A page of the journal is a document with an array of "TYPE:ID".

// JournalPrefix begins the keys of all journals.
const JournalPrefix = "pemba/cascades/"

// pageBytes leaves room for one more id in a document.
const pageBytes = 40 << 10

// Journal returns the prefix of the keys of one cascade's journal.
func Journal(identity string) string {
	sum := sha256.Sum256([]byte(identity))
	return fmt.Sprintf("%s%x/", JournalPrefix, sum[:16])
}

// Resume adds the objects of a page. Those that have got a surviving parent since are kept.
func (s *Set) Resume(page []byte) error {
	var objects []string
	if err := json.Unmarshal(page, &objects); err != nil {
		return fmt.Errorf("reading the journal of an interrupted cascade: %w", err)
	}
	for _, o := range objects {
		s.reached.Add(o)
	}
	return s.Err()
}

// NewPages yields pages with the deleted objects that the journal lacks.
func (s *Set) NewPages() iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for s.journaled < len(s.kept) {
			var objects []string
			for size := 0; size < pageBytes && s.journaled < len(s.kept); s.journaled++ {
				if !s.kept[s.journaled] {
					o := s.reached.At(uint32(s.journaled))
					objects = append(objects, o)
					size += len(o) + len(`"",`)
				}
			}
			if len(objects) > 0 && !yield(json.Marshal(objects)) {
				return
			}
		}
	}
}

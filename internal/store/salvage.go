package store

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/pemba-authz/pemba/engine"
)

// Salvaged describes the result of Salvage.
type Salvaged struct {
	Revision Revision // of the newest change record, or of the last complete one after a crash
	Schema   string   // "" if none was found

	// Matches means that the relationships and the schema are exactly those of Revision: with the
	// documents and tuples, they have its state hash.
	Matches bool

	Relationships int64 // that were written as ordinary lines
	Disputed      int64 // relationships and tuples on which the two indexes disagree
	Undecided     int64 // lines that begin with "?"

	Documents, Tuples int64 // that were left out

	Faults []string // damage to the files; only the first few
}

// Salvage writes the newest relationships that the files of a stopped store hold, in their text
// form and including expired ones. It does not change the directory. It sorts the stored versions
// in the system's temporary directory, with 32 KiB of memory for each 8 MiB of them.
//
// The relationships on which the two indexes disagree come first. If one index matches the state
// hash, they are comments, and that index is written. Otherwise neither keeping nor dropping them is
// safe, because they may be grants or bans. They then begin with "?", which no import accepts.
//
// Damage is not an error: see Salvaged. The errors are a *DirectoryInUseError, a *FormatError, and
// those of ctx, w and the file system.
func Salvage(ctx context.Context, dir string, w io.Writer) (_ *Salvaged, err error) {
	lock, err := lockForReading(dir)
	if err != nil {
		return nil, err
	}
	if lock != nil {
		defer func() { _ = lock.Close() }() // only read
	}
	s := &salvage{ctx: ctx, versions: newSorter(""), recent: map[Revision]Hash{}, limit: ^Revision(0)}
	defer func() { err = errors.Join(err, s.versions.Close()) }()
	if err := s.readFiles(dir); err != nil {
		return nil, err
	}
	if err := s.compare(); err != nil {
		return nil, err
	}
	if !s.Matches {
		if err := s.omitIncomplete(); err != nil {
			return nil, err
		}
	}
	out := bufio.NewWriter(w)
	if s.Disputed > 0 {
		if err := s.eachRelationship(out, s.writeDispute); err != nil {
			return nil, err
		}
	}
	if err := s.eachRelationship(out, s.writeRelationship); err != nil {
		return nil, err
	}
	return &s.Salvaged, out.Flush()
}

// indexes names the copies of a key. Documents and schemas have only the first.
var indexes = [...]string{"forward", "reverse"}

// salvagedKey is the newest version of a key in each index.
type salvagedKey struct {
	key    []byte // of a relationship, the forward key
	copies [len(indexes)]salvagedCopy
}

type salvagedCopy struct {
	stored
	present bool
}

func (k *salvagedKey) disputed() bool {
	forward, reverse := &k.copies[0], &k.copies[1]
	return forward.present != reverse.present || (forward.present && !bytes.Equal(forward.value, reverse.value))
}

func (k *salvagedKey) isTuple() bool { return inNamespace(string(forwardType(k.key))) }

// compare looks for an index that matches the state hash.
func (s *salvage) compare() error {
	var rest contents
	var hashes [len(indexes)]Hash
	err := s.eachKey(func(k *salvagedKey) error {
		first := &k.copies[0]
		if k.key[0] != tableForward {
			if first.present && k.key[0] == tableDocuments {
				s.Documents++
			}
			if first.present && rest.add(k.key, first.value, first.mark) != nil {
				s.malformed(k.key)
			}
			return nil
		}
		for i, c := range k.copies {
			if c.present {
				hashes[i].add(k.key, c.value, 0)
			}
		}
		if k.disputed() {
			s.Disputed++
		}
		if first.present && k.isTuple() {
			s.Tuples++
		}
		return nil
	})
	s.Schema = string(rest.schema)
	for i, hash := range hashes {
		hash.join(rest.stateHash())
		s.found[i] = hash
		if hash == s.recorded && !s.Matches {
			s.Matches = true
			s.index = i
		}
	}
	return err
}

// eachRelationship leaves out tuples.
func (s *salvage) eachRelationship(w io.Writer, write func(io.Writer, *salvagedKey) error) error {
	return s.eachKey(func(k *salvagedKey) error {
		if k.key[0] != tableForward || k.isTuple() {
			return nil
		}
		return write(w, k)
	})
}

func (s *salvage) writeDispute(w io.Writer, k *salvagedKey) error {
	if !k.disputed() {
		return nil
	}
	for i, c := range k.copies {
		if !c.present {
			continue
		}
		verdict := "// dropped,"
		if !s.Matches {
			verdict = "?"
			s.Undecided++
		} else if i == s.index {
			verdict = "// kept,"
		}
		text, _ := salvagedText(k.key, c.value)
		if _, err := fmt.Fprintf(w, "%s only in the %s index: %s\n", verdict, indexes[i], text); err != nil {
			return err
		}
	}
	return nil
}

func (s *salvage) writeRelationship(w io.Writer, k *salvagedKey) error {
	c := &k.copies[s.index]
	if !c.present || (!s.Matches && k.disputed()) {
		return nil
	}
	text, valid := salvagedText(k.key, c.value)
	if valid {
		s.Relationships++
	} else {
		text = "? malformed: " + text
		s.Undecided++
	}
	_, err := fmt.Fprintln(w, text)
	return err
}

// salvagedText returns the text form of a relationship. If that would not be read back as the same
// key, it quotes the stored bytes instead.
func salvagedText(key, value []byte) (text string, valid bool) {
	r, err := splitForward(key)
	if err == nil {
		r.Trait, err = decodeTrait(value)
	}
	if err == nil {
		text = r.String()
		r, err = engine.ParseRelationship(text)
	}
	if err != nil || !bytes.Equal(forwardKey(nil, &r), key) {
		return fmt.Sprintf("%.1000q %.1000q", key[1:], value), false
	}
	return text, true
}

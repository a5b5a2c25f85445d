package backup

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
)

// check reads a backup to its end. It calls seen for every relationship; seen can
// be nil.
func check(f io.Reader, lines *Reader, seen func(r engine.Relationship) error) (Head, End, error) {
	for r, err := range lines.Relationships(f) {
		if err == nil && seen != nil {
			err = seen(r)
		}
		if err != nil {
			return lines.Head, End{}, err
		}
	}
	return lines.Head, lines.Read, nil
}

// Open opens a backup and checks it to its end.
func Open(name string, key Key) (*os.File, Head, End, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, Head{}, End{}, err
	}
	records := chains{}
	head, end, err := check(f, &Reader{Key: key, Documents: records.add}, nil)
	if err == nil {
		err = records.end()
	}
	if err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		_ = f.Close() // the file was only read
		return nil, head, end, fmt.Errorf("%s: %w", name, err)
	}
	return f, head, end, nil
}

// maxLine is the largest length of a line in bytes. The first line contains the
// schema.
const maxLine = 64 << 20

// Reader reads a backup line by line.
type Reader struct {
	Key       Key                   // decrypts the sealed documents
	Closed    bool                  // skip the sealed documents without decrypting them
	Documents func(*Document) error // called for each document; can be nil
	Each      func() error          // called after each relationship and document; can be nil

	Head Head
	Read End   // counts so far
	Line int64 // number of the current line, from 1

	parts bool // the backup has sealed documents
	in    *bufio.Scanner
	text  []byte // of the current line
	sum   *checksum
}

func (b *Reader) each() error {
	if b.Each == nil {
		return nil
	}
	return b.Each()
}

// scan reads the next line, and reports whether there is one.
func (b *Reader) scan() bool {
	if !b.in.Scan() || b.in.Err() != nil { // after an error, the line may be incomplete
		return false
	}
	b.Line++
	b.text = b.in.Bytes()
	return true
}

// take adds the current line to the checksum.
func (b *Reader) take() { b.sum.addLine(b.text) }

// Relationships returns the relationships of a backup, and calls b.Documents for
// its documents. At the end, it compares their numbers and the checksum with the
// last line.
func (b *Reader) Relationships(f io.Reader) iter.Seq2[engine.Relationship, error] {
	return func(yield func(engine.Relationship, error) bool) {
		text, err := Unpack(f, b.Key)
		if err != nil {
			yield(engine.Relationship{}, err)
			return
		}
		b.in = bufio.NewScanner(text)
		b.in.Buffer(nil, maxLine)
		b.sum = &checksum{hash: sha256.New()}
		if err := b.begin(); err != nil {
			yield(engine.Relationship{}, err)
			return
		}
		for more := b.scan(); more; {
			if end, ok := parseEnd(b.text); ok {
				if err := b.end(end); err != nil {
					yield(engine.Relationship{}, err)
				}
				return
			}
			if bytes.HasPrefix(b.text, sealedLine) { // sealed reads several lines, and the one after them
				if err := b.sealed(); err != nil {
					yield(engine.Relationship{}, err)
					return
				}
				continue
			}
			r, isDocument, err := b.entry()
			if err != nil || !isDocument {
				if !yield(r, err) || err != nil {
					return
				}
			}
			if err := b.each(); err != nil {
				yield(engine.Relationship{}, err)
				return
			}
			more = b.scan()
		}
		yield(engine.Relationship{}, cmp.Or(b.readError(), errCutShort))
	}
}

var errCutShort = errors.New("the backup is truncated: its last line is missing")

// entry reads the current line, which has a relationship or a document.
func (b *Reader) entry() (r engine.Relationship, isDocument bool, err error) {
	isDocument = bytes.HasPrefix(b.text, []byte(`{"document":`))
	if isDocument {
		err = b.document(b.text)
	} else {
		b.Read.Relationships++
		r, err = ParseLine(string(b.text))
	}
	if err != nil {
		err = fmt.Errorf("line %d: %w", b.Line, err)
	}
	b.take()
	return r, isDocument, err
}

func (b *Reader) document(line []byte) error {
	var l Line
	dec := json.NewDecoder(bytes.NewReader(line))
	dec.DisallowUnknownFields()
	switch err := dec.Decode(&l); {
	case err != nil:
		return err
	case l.Document == nil || l.Document.Key == "" || len(l.Document.Value) == 0:
		return errors.New("a document must have a key and a value")
	}
	b.Read.Documents++
	if b.Documents == nil {
		return nil
	}
	return b.Documents(l.Document)
}

// begin reads the first line.
func (b *Reader) begin() error {
	if !b.scan() {
		return cmp.Or(b.readError(), errors.New("the file is empty: this is not a backup"))
	}
	switch err := json.Unmarshal(b.text, &b.Head); {
	case err != nil || b.Head.Format == 0:
		return errors.New("the first line is not a backup header: use `pemba relationship import` for relationship files")
	case b.Head.Format < 1 || b.Head.Format > FormatRedactions:
		return fmt.Errorf("the backup has format %d, but this version of pemba reads only formats 1 to %d: use a newer version", b.Head.Format, FormatRedactions)
	}
	b.take()
	return nil
}

// parseEnd parses the last line. It returns false for any other line.
func parseEnd(line []byte) (End, bool) {
	var end End
	ok := bytes.HasPrefix(line, []byte(`{"relationships":`)) && json.Unmarshal(line, &end) == nil
	return end, ok
}

// end compares the counts and the checksum with the last line.
func (b *Reader) end(end End) error {
	switch {
	case end.Relationships != b.Read.Relationships:
		return fmt.Errorf("the backup is damaged: it has %s, but its last line says %d", humanize.Count(b.Read.Relationships, "relationship"), end.Relationships)
	case end.Documents != b.Read.Documents:
		return fmt.Errorf("the backup is damaged: it has %s, but its last line says %d", humanize.Count(b.Read.Documents, "document"), end.Documents)
	case (!b.Closed && end.Sealed != b.Read.Sealed) || b.parts != (end.Sealed > 0):
		return fmt.Errorf("the backup is damaged: it has %s, but its last line says %d", humanize.Count(b.Read.Sealed, "sealed document"), end.Sealed)
	case end.SHA256 != b.sum.String():
		return errors.New("the backup is damaged: its checksum is wrong")
	case b.in.Scan():
		return errors.New("the backup has more data after its last line")
	}
	b.Read.Sealed = end.Sealed
	return b.readError()
}

func (b *Reader) readError() error {
	if errors.Is(b.in.Err(), io.ErrUnexpectedEOF) {
		return errCutShort
	}
	return b.in.Err()
}

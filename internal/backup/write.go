package backup

import (
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"iter"
	"os"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/durable"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
)

// Writer writes the lines of a backup.
type Writer struct {
	End  End          // counts so far
	Each func() error // called after each relationship and document; can be nil

	out *bufio.Writer // writes to the file and the checksum
	sum hash.Hash
}

// NewWriter returns a writer to a file.
func NewWriter(f io.Writer) *Writer {
	sum := sha256.New()
	return &Writer{out: bufio.NewWriter(io.MultiWriter(f, sum)), sum: sum}
}

func (w *Writer) line(value any) error {
	data, err := humanize.JSON(value)
	if err != nil {
		return err
	}
	_, err = w.out.Write(append(data, '\n'))
	return err
}

func (w *Writer) each() error {
	if w.Each == nil {
		return nil
	}
	return w.Each()
}

// Begin writes the first line.
func (w *Writer) Begin(head Head) error { return w.line(head) }

// Document writes a document, or a part of the sealed ones. Documents must come
// before relationships.
func (w *Writer) Document(l *Line) error {
	w.End.Sealed += l.Count
	if l.Document != nil {
		w.End.Documents++
	} else if len(l.Sealed) == 0 {
		return nil
	}
	if err := w.line(l); err != nil {
		return err
	}
	return w.each()
}

// Finish writes the relationships and the last line.
func (w *Writer) Finish(relationships iter.Seq2[engine.Relationship, error]) error {
	for r, err := range relationships {
		if err != nil {
			return err
		}
		if err := w.line(RelationshipData(r)); err != nil {
			return err
		}
		w.End.Relationships++
		if err := w.each(); err != nil {
			return err
		}
	}
	if err := w.out.Flush(); err != nil { // completes the checksum
		return err
	}
	w.End.SHA256 = hex.EncodeToString(w.sum.Sum(nil))
	if err := w.line(w.End); err != nil {
		return err
	}
	return w.out.Flush()
}

// Whole writes a file under a temporary name, and renames it durably when it is complete.
// Only the owner can read the file. A named pipe or a device is written directly.
// Symbolic links are followed.
func Whole(name string, write func(io.Writer) error) error {
	info, err := os.Stat(name)
	switch {
	case err != nil || info.Mode().IsRegular():
		if name, err = durable.FollowLinks(name); err != nil {
			return err
		}
		return durable.Write(name, name+unfinishedEnd, write)
	case info.IsDir():
		return fmt.Errorf("%s is a directory: specify a file in it", name)
	}
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}

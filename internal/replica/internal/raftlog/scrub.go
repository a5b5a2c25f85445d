package raftlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"go.etcd.io/bbolt"
)

// Scrub overwrites what the files still have of deleted entries: bbolt's free pages, and the
// journal's earlier generations. The log remains in use meanwhile.
//
// It writes only zeros, only to pages that nothing refers to, and never extends a file. So it
// needs no free space, and may be interrupted anywhere.
func (l *Log) Scrub(ctx context.Context) error {
	if err := l.journaled.scrubJournal(); err != nil {
		return err
	}
	return l.bolt.scrub(ctx)
}

// scrubJournal empties the journal first, because a record can share its page with older bytes.
func (l *journaledLog) scrubJournal() error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if l.failed == nil {
		l.failed = l.move()
	}
	if l.failed != nil || l.journal == nil {
		return l.failed
	}
	if _, err := l.journal.file.WriteAt(make([]byte, journalSize-journalPage), journalPage); err != nil {
		return err
	}
	return syncData(l.journal.file)
}

// scrubPiece is how many bytes are examined while appends wait. It is a multiple of any page size.
const scrubPiece = 1 << 20

func (b *Bolt) scrub(ctx context.Context) (err error) {
	file, err := os.OpenFile(b.db.Path(), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	piece := make([]byte, scrubPiece)
	for offset := int64(0); offset < info.Size(); offset += scrubPiece {
		// A page that is freed after this read has no entry that was deleted before the scrub.
		n, err := file.ReadAt(piece, offset)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		written, err := b.overwriteFreePages(file, offset, piece[:n])
		if written && err == nil { // otherwise the sync of an append would have to write all pieces
			err = syncData(file)
		}
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// overwriteFreePages clears the free pages of a piece of the file, and reports whether there were any.
func (b *Bolt) overwriteFreePages(file io.WriterAt, offset int64, piece []byte) (written bool, err error) {
	b.writing.Lock()
	defer b.writing.Unlock()
	if b.failed != nil { // the disk may have an earlier transaction, which uses pages that seem free
		return false, fmt.Errorf("the last write to the log has failed: %w", b.failed)
	}
	b.reading.Lock() // a reader of an earlier transaction uses such pages too
	defer b.reading.Unlock()
	err = b.db.View(func(tx *bbolt.Tx) error {
		size := b.db.Info().PageSize
		zeros := make([]byte, size)
		for page := range slices.Chunk(piece, size) {
			at := offset
			offset += int64(size)
			if slices.Equal(page, zeros[:len(page)]) { // it may be a hole, which a write would allocate
				continue
			}
			// There is no info for a page beyond the last one, as an unfinished transaction leaves it.
			info, err := tx.Page(int(at / int64(size)))
			if err != nil {
				return err
			}
			if info != nil && info.Type != "free" {
				continue
			}
			written = true
			if _, err := file.WriteAt(zeros[:len(page)], at); err != nil {
				return err
			}
		}
		return nil
	})
	return written, err
}

package graphindex

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/gob"
	"errors"
	"io"
	"os"
	"time"

	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/lib/cpushare"
)

// A start applies the change records that follow its file, so they must be few, and retained. A
// checkpoint ensures that without a merge: it has the delta at one revision, and a start applies
// only the records after that.
//
// It is a gzip stream, for the checksum, of a header and batches of changes. It is used only with
// the base that its header names, and only if the store has recorded its state.
const (
	checkpointSuffix = ".delta"
	checkpointBatch  = 1024

	// minReplayBytes of records are not worth a checkpoint.
	minReplayBytes = 8 << 20
)

type checkpointHeader struct{ Base, At graph.Stamp }

var errCheckpoint = errors.New("the checkpoint is too large, or belongs to other data")

// replay describes the records that a start would need.
type replay struct {
	after uint64 // the revision of the newest checkpoint or base
	bytes int64
	floor uint64    // the store removes the records before it
	retry time.Time // of the next checkpoint, at the earliest
}

// needsCheckpoint reports whether a start would miss records, or would read more of them than a
// checkpoint has. The caller holds writing.
func (x *Index) needsCheckpoint() bool {
	v := x.newest()
	if v == nil || v.file.path == "" || v.from > x.head.Revision || x.replay.after >= x.head.Revision {
		return false
	}
	return x.replay.floor > x.replay.after || x.replay.bytes > max(minReplayBytes, 2*v.view.DeltaBytes())
}

// checkpoint writes a checkpoint if one is needed. After a failure, the next start may rebuild.
func (x *Index) checkpoint() {
	x.refreshing.Lock()
	defer x.refreshing.Unlock()
	x.writing.Lock()
	if !x.needsCheckpoint() {
		x.writing.Unlock()
		return
	}
	v := x.newest()
	at := x.head
	covered := x.replay.bytes
	v.file.retain()
	defer v.file.release()
	x.writing.Unlock()

	began := time.Now()
	err := x.writeCheckpoint(v, at)

	x.writing.Lock()
	defer x.writing.Unlock()
	x.replay.retry = time.Now().Add(max(time.Second, restFactor*time.Since(began)))
	if err != nil {
		x.replay.retry = x.replay.retry.Add(maxBackoff)
		x.schedule.missing = errors.Is(err, os.ErrNotExist)
		return
	}
	x.replay.after = at.Revision
	x.replay.bytes -= covered
}

func (x *Index) writeCheckpoint(v *version, at graph.Stamp) error {
	_, err := os.Stat(v.file.path)
	if err := cmp.Or(err, x.config.Store.CheckSpace()); err != nil {
		return err
	}
	path := v.file.path + checkpointSuffix
	out, err := os.OpenFile(path+".tmp", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	err = x.read(v.file, func() error { return encodeCheckpoint(out, v, at) })
	if v.file.modified() { // the ids were read from it
		err = errModified
	}
	if err := cmp.Or(err, out.Sync(), out.Close()); err != nil {
		return errors.Join(err, os.Remove(out.Name()))
	}
	return os.Rename(out.Name(), path)
}

func encodeCheckpoint(out io.Writer, v *version, at graph.Stamp) error {
	buffered := bufio.NewWriter(out)
	compressed, err := gzip.NewWriterLevel(buffered, gzip.BestSpeed)
	if err != nil {
		return err
	}
	encoder := gob.NewEncoder(compressed)
	err = encoder.Encode(checkpointHeader{v.file.base.Stamp, at})
	var batch []graph.Change
	var traitBytes int
	v.view.EachChange(func(c graph.Change) {
		batch = append(batch, c)
		traitBytes += len(c.Trait)
		if len(batch)+traitBytes/changeBytes >= checkpointBatch {
			err = cmp.Or(err, encoder.Encode(batch))
			batch = batch[:0]
			traitBytes = 0
			cpushare.Yield() // a merge or a shutdown may be waiting
		}
	})
	return cmp.Or(err, encoder.Encode(batch), compressed.Close(), buffered.Flush())
}

// readCheckpoint returns the state of a file's checkpoint. Unless apply is nil, it also reads the
// changes, which are valid only if it returns no error.
func readCheckpoint(f *file, apply func([]graph.Change) error) (graph.Stamp, error) {
	in, err := os.Open(f.path + checkpointSuffix)
	if err != nil {
		return graph.Stamp{}, err
	}
	defer func() { _ = in.Close() }() // it was only read
	compressed, err := gzip.NewReader(in)
	if err != nil {
		return graph.Stamp{}, err
	}
	decoder := gob.NewDecoder(compressed)
	var header checkpointHeader
	if err := decoder.Decode(&header); err != nil || header.Base != f.base.Stamp {
		return graph.Stamp{}, cmp.Or(err, errCheckpoint)
	}
	for apply != nil {
		var batch []graph.Change
		err := decoder.Decode(&batch)
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil {
			err = apply(batch)
		}
		if err != nil {
			return graph.Stamp{}, err
		}
	}
	return header.At, nil
}

// restore returns the view of a loaded file at its start.
func (f *file) restore(ctx context.Context, maxBytes int64) (*graph.View, error) {
	view := f.base.View()
	if f.start == f.base.Stamp {
		return view, nil
	}
	at, err := readCheckpoint(f, func(changes []graph.Change) error {
		if view.DeltaBytes() > maxBytes {
			return errCheckpoint
		}
		return cmp.Or(ctx.Err(), graph.Guard(func() { view = view.Apply(changes) }))
	})
	if at != f.start {
		return nil, cmp.Or(err, errCheckpoint)
	}
	return view, nil
}

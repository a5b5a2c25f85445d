package graphindex

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"

	"github.com/dgraph-io/ristretto/v2/z"

	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/lib/cpushare"
)

// syncBytes bounds unsynced data, so that one large flush does not delay the log.
const syncBytes = 8 << 20

// output collects a base in memory, and moves it to a file once it exceeds maxMemory.
type output struct {
	index     *Index
	ctx       context.Context
	revision  uint64
	maxMemory int64

	memory  []byte
	handle  *os.File
	mapping []byte
	size    int64
	diskErr error
	pacer   cpushare.Pacer
}

// create returns the base that write produces. If the disk fails, it tries again with the
// memory that the budget allows.
func (x *Index) create(ctx context.Context, at graph.Stamp, write func(graph.Output) error) (*file, error) {
	out := &output{index: x, ctx: ctx, revision: at.Revision, maxMemory: x.config.Thresholds.GraphFileBytes}
	if x.config.Dir == "" {
		out.maxMemory = math.MaxInt64
	}
	f, err := out.fill(write)
	if out.diskErr != nil {
		if f, err = (&output{index: x, ctx: ctx, revision: at.Revision, maxMemory: x.config.Budget / 2}).fill(write); err == nil && f.handle == nil {
			f.problem = fmt.Errorf("the graph is kept in memory, because its file cannot be written: %w", out.diskErr)
		}
	}
	return f, err
}

func (o *output) fill(write func(graph.Output) error) (f *file, err error) {
	if fault := graph.Guard(func() { err = write(o) }); fault != nil {
		err = fault
	}
	if o.handle == nil {
		if err != nil {
			return nil, err
		}
		base, err := graph.Load(bytes.Clone(o.memory)) // without spare capacity
		return newFile(base), err
	}
	unmap(o.mapping)
	if err == nil {
		o.diskErr = o.handle.Sync() // pages that cannot be written back would later read as zeros
	}
	if err = cmp.Or(err, o.diskErr, o.handle.Close()); err == nil {
		f, err = openFile(o.handle.Name())
		o.diskErr = err
	}
	if err != nil {
		return nil, errors.Join(err, os.Remove(o.handle.Name()))
	}
	return f, nil
}

func (o *output) Write(p []byte) (int, error) {
	if o.index.deferrable.Load() {
		o.pacer.Pause()
	} else {
		cpushare.Yield()
	}
	o.index.step("writing")
	if err := o.ctx.Err(); err != nil {
		return 0, err
	}
	o.size += int64(len(p))
	if o.size <= o.maxMemory {
		if int(o.size) > cap(o.memory) { // append grows a large slice too slowly
			o.memory = append(make([]byte, 0, min(2*o.size, o.maxMemory)), o.memory...)
		}
		o.memory = append(o.memory, p...)
		return len(p), nil
	}
	o.diskErr = o.writeFile(p)
	if o.diskErr != nil {
		return 0, fmt.Errorf("writing the graph file: %w", o.diskErr)
	}
	return len(p), nil
}

func (o *output) writeFile(p []byte) (err error) {
	c := &o.index.config
	if err := c.Store.CheckSpace(); err != nil {
		return err
	}
	if o.handle == nil {
		if err := os.Mkdir(c.Dir, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
			return err
		}
		if o.handle, err = os.CreateTemp(c.Dir, fmt.Sprintf("%020d-*%s", o.revision, fileSuffix)); err != nil {
			return err
		}
		p = append(o.memory, p...)
		o.memory = nil
	}
	if _, err := o.handle.Write(p); err != nil || o.size%syncBytes >= int64(len(p)) {
		return err
	}
	return o.handle.Sync()
}

func (o *output) Bytes() ([]byte, error) {
	if o.handle == nil {
		return o.memory, nil
	}
	unmap(o.mapping)
	o.mapping, o.diskErr = z.Mmap(o.handle, false, o.size)
	return o.mapping, o.diskErr
}

package relationshipcmd

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"iter"
	"os"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/lib/spool"
	"github.com/pemba-authz/pemba/schema"
)

// savedInput is an input that can be read more than once, and without waiting. The caller must
// call close.
type savedInput struct {
	app    *cli.App
	name   string
	size   int64
	chunks *spool.Spool // the copy of a pipe or terminal; nil for a regular file

	tuples   bool // as in lineParser
	warnings *doubtWarnings
}

// saveInput reads a pipe to its end. Call it before opening a data directory, which the command
// at the other end may still have locked.
func saveInput(ctx context.Context, a *cli.App, name string) (*savedInput, error) {
	file, size, err := a.OpenInput(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // it was only read
	in := &savedInput{app: a, name: name, warnings: &doubtWarnings{app: a}}
	if size >= 0 {
		in.size = size
		return in, nil
	}
	return cli.UntilDone(ctx, func() (*savedInput, error) {
		in.chunks = &spool.Spool{Config: spool.Config{Dir: os.TempDir()}}
		if _, err := io.Copy(in, file); err != nil {
			in.close()
			return nil, fmt.Errorf("reading %s: %w", cli.DisplayName(name), err)
		}
		return in, nil
	})
}

// Write appends to the copy.
func (in *savedInput) Write(p []byte) (int, error) {
	in.size += int64(len(p))
	if err := in.chunks.Add(p); err != nil {
		return 0, fmt.Errorf("%w (set TMPDIR to a writable directory with free space, or name a file)", err)
	}
	return len(p), nil
}

func (in *savedInput) close() {
	if in.chunks != nil {
		_ = in.chunks.Close() // its content is no longer needed
	}
}

func (in *savedInput) open() (io.ReadCloser, error) {
	if in.chunks == nil {
		return os.Open(in.name)
	}
	return io.NopCloser(&chunkReader{chunks: in.chunks}), nil
}

// relationships reads any format of import. Only a validation file needs the stored schema.
func (in *savedInput) relationships(stored func() (*schema.Schema, error), check func(engine.Relationship) error) iter.Seq2[engine.Relationship, error] {
	read := func(yield func(engine.Relationship, error) bool) error {
		file, err := in.open()
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }() // it was only read
		bar := in.app.ByteProgress(in.size, "reading")
		defer bar.Finish()
		text := bufio.NewReaderSize(textfile.NewReader(&countedReader{Reader: file, bar: bar}), cli.MaxLine)
		if !cli.StartsValidation(text) {
			lines := &source{in: text, check: check, warnings: in.warnings, bar: bar, tuples: in.tuples}
			lines.relationships()(yield)
			return nil
		}
		s, err := stored()
		if err != nil {
			return err
		}
		found, err := in.app.RelationshipsOf(in.name, text, s) // refuses duplicates
		if err != nil {
			return err
		}
		for _, r := range found {
			if err := check(r); err != nil {
				return cli.Refusedf("%w", err)
			}
		}
		sound(found)(yield)
		return nil
	}
	return func(yield func(engine.Relationship, error) bool) {
		if err := read(yield); err != nil {
			yield(engine.Relationship{}, err)
		}
	}
}

// chunkReader concatenates the records of a spool.
type chunkReader struct {
	chunks *spool.Spool
	offset int64
	rest   []byte
}

func (r *chunkReader) Read(p []byte) (n int, err error) {
	for len(r.rest) == 0 {
		if r.offset == r.chunks.Size() {
			return 0, io.EOF
		}
		chunk, next, err := r.chunks.At(r.offset)
		if err != nil {
			return 0, err
		}
		r.rest = chunk
		r.offset = next
	}
	n = copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

package main

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/pemba-authz/pemba/server/backup"
)

// packingFlags declares --compress, --encrypt and --backup-key, and returns what reads the key.
func packingFlags(c *cobra.Command, p *backup.Packing) func() (backup.Key, error) {
	c.Flags().BoolVar(&p.Compress, "compress", false, "compress with zstd")
	c.Flags().BoolVar(&p.Encrypt, "encrypt", false, "encrypt the whole backup to --backup-key, with age")
	key := backupKeyOf(c, "file with the key, or its public half, that sealed documents are encrypted to")
	return func() (backup.Key, error) {
		k, err := key()
		if err == nil && p.Encrypt && k.Public == "" {
			err = usagef("--encrypt needs --backup-key FILE, with a key from `pemba backup key`")
		}
		return k, err
	}
}

// namesStdout reports whether a name is "-" or another name of standard output, such as /dev/stdout.
func (a *app) namesStdout(name string) bool {
	out, ok := a.stdout.(*os.File)
	if name == "-" || !ok {
		return name == "-"
	}
	ours, err1 := out.Stat()
	named, err2 := os.Stat(name)
	return err1 == nil && err2 == nil && os.SameFile(ours, named)
}

// saveBackup writes a backup to a file or to standard output, and reports it.
func (a *app) saveBackup(ctx context.Context, cl *client, name, at string, key backup.Key, p backup.Packing) error {
	var done backupJSON
	write := func(f io.Writer) error {
		return p.Pack(f, key, func(w io.Writer) (err error) {
			done, err = a.writeBackup(ctx, cl, w, at, key)
			return err
		})
	}
	if !a.namesStdout(name) {
		if err := backup.Whole(name, write); err != nil {
			return err
		}
		return a.printBackup("saved", done)
	}
	if out, ok := a.stdout.(*os.File); ok && p != (backup.Packing{}) && term.IsTerminal(int(out.Fd())) {
		return usagef("a compressed or encrypted backup is not written to a terminal: redirect the output, or give a file")
	}
	if err := write(a.stdout); err != nil {
		return err
	}
	a.note("%s", done.text("saved"))
	return nil
}

// readStream calls read with standard input or a named file. It returns when ctx ends, even if
// the other end of a pipe is silent.
func (a *app) readStream(ctx context.Context, name string, read func(io.Reader) error) error {
	in, out := io.Pipe()
	go func() { _ = out.CloseWithError(a.copyInput(out, name)) }()
	defer context.AfterFunc(ctx, func() { _ = out.CloseWithError(ctx.Err()) })()
	return errors.Join(read(in), in.Close())
}

func (a *app) copyInput(to io.Writer, name string) error {
	if name == "-" {
		_, err := io.Copy(to, a.stdin)
		return err
	}
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, f)
	return errors.Join(err, f.Close())
}

// isStream reports whether a backup can be read only once.
func isStream(name string) bool {
	info, err := os.Stat(name)
	return name == "-" || err == nil && !info.Mode().IsRegular()
}

// spoolBackup copies a stream into a directory, because a backup is checked before it is restored.
func (a *app) spoolBackup(ctx context.Context, name, work string, key backup.Key) (*backupSource, error) {
	spooled := filepath.Join(work, "input")
	err := backup.Whole(spooled, func(w io.Writer) error {
		return a.readStream(ctx, name, func(r io.Reader) error {
			_, err := io.Copy(w, r)
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	b, err := openBackupFile(spooled, key)
	if cause := errors.Unwrap(err); cause != nil {
		err = cause // without the name of the copy
	}
	return b, err
}

func openBackupFile(name string, key backup.Key) (*backupSource, error) {
	file, head, end, err := backup.Open(name, key)
	if err != nil {
		return nil, err
	}
	return &backupSource{file: file, key: key, head: head, end: end}, nil
}

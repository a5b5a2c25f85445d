package backupcmd

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/cli"
)

// encodingFlags declares --compress, --encrypt and --backup-key, and returns what reads the key.
func encodingFlags(c *cobra.Command, p *backup.Encoding) func() (backup.Key, error) {
	c.Flags().BoolVar(&p.Compress, "compress", false, "compress with zstd")
	needsKey := c.Flags().Bool("encrypt", false, "fail without --backup-key, which always encrypts")
	key := backupKeyOf(c, "public or private key file that encrypts the whole backup, with age")
	return func() (backup.Key, error) {
		k, err := key()
		if err == nil && *needsKey && k.Public == "" {
			err = cli.Usagef("--encrypt needs --backup-key FILE, with a key from `pemba backup key`")
		}
		return k, err
	}
}

// namesStdout reports whether a name is "-" or another name of standard output, such as /dev/stdout.
func namesStdout(a *cli.App, name string) bool {
	out, ok := a.Stdout.(*os.File)
	if name == "-" || !ok {
		return name == "-"
	}
	ours, err1 := out.Stat()
	named, err2 := os.Stat(name)
	return err1 == nil && err2 == nil && os.SameFile(ours, named)
}

// saveBackup writes a backup to a file or to standard output, and reports it.
func saveBackup(ctx context.Context, a *cli.App, cl *cli.Client, name, at string, key backup.Key, p backup.Encoding) error {
	var done backupJSON
	write := func(f io.Writer) error {
		return p.Pack(f, key, func(w io.Writer) (err error) {
			done, err = writeBackup(ctx, a, cl, w, at, key)
			return err
		})
	}
	if !namesStdout(a, name) {
		if err := backup.Whole(name, write); err != nil {
			return err
		}
		return printBackup(a, "saved", done)
	}
	binary := p.Compress || key.Public != ""
	if out, ok := a.Stdout.(*os.File); ok && binary && term.IsTerminal(int(out.Fd())) {
		return cli.Usagef("a compressed or encrypted backup is not written to a terminal: redirect the output, or specify a file")
	}
	if err := write(a.Stdout); err != nil {
		return err
	}
	a.Note("%s", done.text("saved", 0))
	return nil
}

// readStream calls read with standard input or a named file. It returns when ctx ends, even if
// the other end of a pipe is silent.
func readStream(ctx context.Context, a *cli.App, name string, read func(io.Reader) error) error {
	in, out := io.Pipe()
	go func() { _ = out.CloseWithError(copyInput(a, out, name)) }()
	defer context.AfterFunc(ctx, func() { _ = out.CloseWithError(ctx.Err()) })()
	return errors.Join(read(in), in.Close())
}

func copyInput(a *cli.App, to io.Writer, name string) error {
	if name == "-" {
		_, err := io.Copy(to, a.Stdin)
		return err
	}
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, f)
	return errors.Join(err, f.Close())
}

// spoolBackup copies a stream into a directory, because a backup is checked before it is restored.
func spoolBackup(ctx context.Context, a *cli.App, name, work string, key backup.Key) (*backupSource, error) {
	spooled := filepath.Join(work, "input")
	err := backup.Whole(spooled, func(w io.Writer) error {
		return readStream(ctx, a, name, func(r io.Reader) error {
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

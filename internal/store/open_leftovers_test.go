package store

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/pemba-authz/pemba/internal/store/internal/fileio"
)

func TestOpenWithEmptyLogs(t *testing.T) {
	dir, state := filled(t)
	for _, name := range []string{"00099.mem", "000099.vlog", "000099.sst"} {
		must(t, os.WriteFile(filepath.Join(dir, databaseDir, name), nil, 0o600))
	}
	if head := openVerified(t, Config{Dir: dir}, state).Head(); head != 21 {
		t.Errorf("head %d, want 21", head)
	}
}

func TestOpenAfterInterruptedCreation(t *testing.T) {
	for _, names := range [][]string{{"LOCK"}, {"LOCK", "MANIFEST-REWRITE"}, {"MANIFEST", "KEYREGISTRY", "00001.mem"}} {
		dir := t.TempDir()
		must(t, fileio.Write(filepath.Join(dir, formatFile), formatText(formatLogged)))
		must(t, os.Mkdir(filepath.Join(dir, databaseDir), 0o700))
		for _, name := range names {
			must(t, os.WriteFile(filepath.Join(dir, databaseDir, name), nil, 0o600))
		}
		// The same files are damage if something had been stored.
		c := Config{Dir: dir, memTable: smallMemTable}
		must(t, fileio.Write(filepath.Join(dir, checkpointFile), "revision 7\n"))
		if _, err := OpenAt(c, emptyState); !errors.As(err, new(*CorruptError)) {
			t.Fatalf("%v with a checkpoint: %v", names, err)
		}
		must(t, os.Remove(filepath.Join(dir, checkpointFile)))
		shut(t, open(t, c))
	}
}

func TestOpenErrorKinds(t *testing.T) {
	for _, cause := range []error{syscall.EMFILE, syscall.EACCES, syscall.EROFS, syscall.ENOSPC, syscall.ENOMEM} {
		for _, err := range []error{cause, errors.New("opening a table err: " + cause.Error())} {
			if got := openError("data", "", err); errors.As(got, new(*CorruptError)) {
				t.Error(got)
			}
		}
		dir := cause.Error()
		if got := openError(dir, "", fmt.Errorf("%s: %w", dir, io.ErrUnexpectedEOF)); !errors.As(got, new(*CorruptError)) {
			t.Error(got)
		}
	}
}

func TestOpenWithLessMemoryAfterCrash(t *testing.T) {
	const n = 30_000 // more than the smallest memory table holds
	dir, crashed, text := t.TempDir(), t.TempDir(), testSchema
	s := openAt(t, Config{Dir: dir, MinFree: 1}, nil)
	apply(t, s, &Transaction{Schema: &text})
	apply(t, s, large(t, n))
	must(t, os.CopyFS(crashed, os.DirFS(dir)))
	if got := count(t, openAt(t, Config{Dir: crashed, MinFree: 1, MemoryLimit: 1}, s.State())); got != n {
		t.Errorf("%d relationships, want %d", got, n)
	}
}

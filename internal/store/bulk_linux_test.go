package store

import (
	"bytes"
	"encoding/hex"
	"errors"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// fullDisks let one step of writing a database fail with ENOSPC.
var fullDisks = map[string]struct {
	call, argument, bits uint32
	file                 string // that the error must name, so that no later step hides an ignored error
}{
	"directory": {syscall.SYS_MKDIRAT, 2, 0o700, databasePrefix},
	"create":    {syscall.SYS_OPENAT, 2, syscall.O_EXCL, ".sst"},
	"write":     {syscall.SYS_WRITE, 2, 0xffff0000, ".sst"}, // of 64 KiB or more
	"sync":      {syscall.SYS_FSYNC, 0, 0xffffffff, ".sst"},
	"manifest":  {syscall.SYS_OPENAT, 2, syscall.O_TRUNC, "MANIFEST"},
	"open":      {syscall.SYS_FTRUNCATE, 0, 0xffffffff, databasePrefix},
}

// TestBulkOnFullDisk lets a load and a compaction fail in a child process. Both must return the
// error, and leave the store as it was.
func TestBulkOnFullDisk(t *testing.T) {
	const key = "PEMBA_TEST_FULL_DISK"
	if child := strings.Split(os.Getenv(key), "|"); len(child) == 3 {
		fillDisk(t, child[0], child[1], child[2])
		return
	}
	state, dump := severalTables(t)
	for step := range fullDisks {
		t.Run(step, func(t *testing.T) {
			c := smallTables(t.TempDir())
			s := openAt(t, c, nil)
			must(t, s.Load(t.Context(), state, bytes.NewReader(dump)))
			want := count(t, s)
			must(t, s.Close())
			cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestBulkOnFullDisk$", "-test.timeout=2m")
			cmd.Env = append(os.Environ(), key+"="+step+"|"+c.Dir+"|"+hex.EncodeToString(state))
			testenv.Bind(cmd)
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%v: %.4000s", err, out)
			}
			s = openAt(t, c, state)
			must(t, s.Compact(t.Context()))
			if got := count(t, s); got != want {
				t.Errorf("%d relationships, want %d", got, want)
			}
			shut(t, s)
		})
	}
}

// fillDisk does not close the store, which would need space.
func fillDisk(t *testing.T, step, dir, encodedState string) {
	state, err := hex.DecodeString(encodedState)
	must(t, err)
	s, err := OpenAt(smallTables(dir), stateOf(state))
	must(t, err)
	_, dump := dumpOf(t, s)
	want := count(t, s)
	full := fullDisks[step]
	refuse(t, full.call, full.argument, full.bits, syscall.ENOSPC)
	err = s.Load(t.Context(), state, bytes.NewReader(dump))
	if !errors.As(err, new(*StorageError)) || !strings.Contains(err.Error(), "free disk space") || !strings.Contains(err.Error(), full.file) {
		t.Errorf("the load: %v", err)
	}
	if err := s.Compact(t.Context()); err == nil || !strings.Contains(err.Error(), syscall.ENOSPC.Error()) {
		t.Errorf("the compaction: %v", err)
	}
	if names, err := s.dir.databases(); err != nil || len(names) != 1 || count(t, s) != want {
		t.Errorf("%d relationships in %q, %v", count(t, s), names, err)
	}
}

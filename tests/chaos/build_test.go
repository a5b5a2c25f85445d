//go:build linux

package chaos

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv/planted"
)

// clockEnv names the clockLink of a process.
const clockEnv = "PEMBA_CHAOS_CLOCK"

// patches give a process a wall clock of its own (intervals are measured with
// another clock, which has no offset), a disk that hangs while a file is locked, have
// logs cut so short that a node that was away for a moment takes its state from
// another, and write out tables so small that they are compacted in every round.
// Flags for these would be a danger in production.
var patches = []planted.Patch{
	{Dir: "internal/replica", Old: "c.Now = time.Now", New: skewedClock},
	{Dir: "server", Old: "c.Now = time.Now", New: skewedClock},
	{Dir: "internal/replica", Old: "c.DiskStall = cmp.Or(c.DiskStall, DefaultDiskStall)", New: hangingDisk},
	{Dir: "internal/replica", Old: "c.SnapshotEvery = 16_384", New: fmt.Sprintf(lowThresholds, logKept)},
}

// unevenApply delays some batches of the state machine, so that followers often apply an entry
// before the leader, and the reverse. Only then do the consistency modes differ.
var unevenApply = planted.Patch{Dir: "internal/replica", Old: "m.gate.Applying(true)", New: `if os.Getenv("` + unevenEnv + `") != "" && time.Now().UnixMicro()%16 == 0 {
		time.Sleep(30 * time.Millisecond)
	}
	m.gate.Applying(true)`}

// unevenEnv turns unevenApply on.
const unevenEnv = "PEMBA_CHAOS_UNEVEN"

// logKept is how many entries are kept at least, and when there are as many more
// they are cut.
const logKept = 200

const lowThresholds = `c.SnapshotEvery = %d
		c.Store.Thresholds = new(*cmp.Or(c.Store.Thresholds, thresholds.Default()))
		c.Store.Thresholds.SnapshotInterval = time.Second
		c.Store.Thresholds.TrailingEntries = c.SnapshotEvery
		c.Store.Thresholds.MemTableBytes = 512 << 10
		c.Store.Thresholds.LevelZeroTables = 1`

const skewedClock = `c.Now = func() time.Time {
		offset, _ := os.Readlink(os.Getenv("` + clockEnv + `"))
		skew, _ := time.ParseDuration(offset)
		return time.Now().Add(skew)
	}`

// hangEnv names a file: while it is locked, no write to the disk ends.
const hangEnv = "PEMBA_CHAOS_HANG"

const hangingDisk = `c.DiskStall = cmp.Or(c.DiskStall, DefaultDiskStall)
	c.hold = func() {
		if f, err := os.Open(os.Getenv("` + hangEnv + `")); err == nil {
			syscall.Flock(int(f.Fd()), syscall.LOCK_SH)
			f.Close()
		}
	}`

// program builds pemba, once for each way in which the tests want it.
type program struct {
	dir string // of the builds

	mu    sync.Mutex
	built map[string]func() (string, error)
}

// pemba is what TestMain prepares for all tests; nobody changes it after.
var pemba = program{built: map[string]func() (string, error){}}

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "pemba-chaos-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	pemba.dir = dir
	status := m.Run()
	if err := os.RemoveAll(dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(status)
}

// build returns the path of the program that the setting asks for: patched for the
// tests, with bugs that can be planted, or plain as it is.
func build(t testing.TB, s setting) string {
	t.Helper()
	name := "pemba"
	patched := append([]planted.Patch{unevenApply}, patches...)
	switch {
	case s.plain:
		name += "-plain"
		patched = nil
	case s.program != "":
		return s.program
	}
	pemba.mu.Lock()
	once, ok := pemba.built[name]
	if !ok {
		once = sync.OnceValues(func() (string, error) { return compile("../..", pemba.dir, name, planted.Overlay, patched) })
		pemba.built[name] = once
	}
	pemba.mu.Unlock()
	path, err := once()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// compile builds the source tree at root into dir.
func compile(root, dir, name string, overlayOf func(dir, root string, patches ...planted.Patch) (string, error), patched []planted.Patch) (string, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, name)
	args := []string{"build", "-buildvcs=false", "-ldflags=-w", "-o", path}
	if len(patched) > 0 {
		overlay, err := overlayOf(dir, root, patched...)
		if err != nil {
			return "", err
		}
		args = append(args, "-overlay", overlay)
	}
	cmd := exec.Command("go", append(args, "./cmd/pemba")...)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("building %s: %w\n%s", name, err, out)
	}
	return path, nil
}

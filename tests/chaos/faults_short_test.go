//go:build linux

package chaos

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// A node that runs short of inodes or file descriptors may end by itself: it then says
// why, has lost nothing, and serves again once there are enough.

// tableWait is how long a node is short of files after it has written out a table: in
// that time it looks whether tables are to be compacted, and begins.
const tableWait = 150 * time.Millisecond

// ballast is what a write carries so that few of them fill a table.
const ballast = 32 << 10

const levelZeroTables = `pemba_badger_tables{level="0"}`

// shorten runs do, in which the node may end by itself, and has it serve again.
func (n *nemesis) shorten(ctx context.Context, victim int, do func(*node) error) error {
	node := n.cluster.nodes[victim]
	node.forgive(true)
	defer node.forgive(false)
	if err := do(node); err != nil {
		return err
	}
	for {
		if ended, err := node.ended(); err != nil {
			return err
		} else if ended {
			n.recorder.fault("node %d has ended by itself", victim+1)
			return errors.Join(node.kill(), n.startAgain(ctx, victim))
		}
		if node.serves(ctx) {
			return nil
		}
		if err := wait(ctx, 20*time.Millisecond); err != nil {
			return fmt.Errorf("node %d does not serve again: %w", victim+1, err)
		}
	}
}

// forgive says whether the process may end by itself.
func (n *node) forgive(ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.forgiven = ok
}

// ended reports whether the process has ended by itself. It is an error when it did not
// do so in good order, but by a panic or a signal.
func (n *node) ended() (bool, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	select {
	case <-n.process.ended:
	default:
		return false, nil
	}
	var exit *exec.ExitError
	const panicked, signalled = 2, -1
	if !errors.As(n.process.err, &exit) || exit.ExitCode() == panicked || exit.ExitCode() == signalled {
		return true, fmt.Errorf("node %d crashed: %w; see %s", n.number, n.process.err, filepath.Base(n.logPath))
	}
	return true, nil
}

// crowded takes all inodes of a node's disk, until the node has ended.
func crowded(ctx context.Context, n *nemesis, victim int) error {
	return n.shorten(ctx, victim, func(node *node) error {
		crowd := filepath.Join(node.dir, "crowd")
		if err := os.Mkdir(crowd, 0o700); err != nil {
			return err
		}
		files := 0
		var fault error
		err := until(ctx, readyTimeout, func() bool {
			for fault == nil { // the node itself removes files, too
				if fault = os.WriteFile(filepath.Join(crowd, fmt.Sprint(files)), nil, 0o600); fault == nil {
					files++
				}
			}
			if errors.Is(fault, syscall.ENOSPC) {
				fault = nil
			}
			ended, err := node.ended()
			return ended || err != nil || fault != nil
		})
		if err != nil {
			err = fmt.Errorf("a node goes on without any inode: %w", err)
		}
		return errors.Join(err, fault, os.RemoveAll(crowd))
	})
}

// starved has a node run short of file descriptors for some milliseconds whenever it is
// about to compact tables, a few times or until it has ended. It fails unless the node compacts
// the tables that it wrote.
func starved(ctx context.Context, n *nemesis, victim int) error {
	err := n.shorten(ctx, victim, func(node *node) error {
		k := newWorkload(n.cluster, n.recorder, 0).worker(0)
		for range 3 {
			for last := newestTable(node.dir); newestTable(node.dir) == last; {
				if ended, err := node.ended(); ended || err != nil {
					return err
				}
				o := n.recorder.begin(0, actTouch, "flag:ballast")
				o.New, o.Ballast = "p", ballast
				bounded, cancel := context.WithTimeout(ctx, writeTimeout)
				k.persist(bounded, o)
				cancel()
				if err := ctx.Err(); err != nil {
					return fmt.Errorf("node %d has written out no table: %w", victim+1, err)
				}
			}
			if err := errors.Join(fewFiles(node.pid()), n.compactionDue(ctx, node)); err != nil {
				return err
			}
		}
		// A compaction that has lost a table stops the node only when it is done.
		return n.compacted(ctx, node)
	})
	if err != nil {
		return err
	}
	return n.compacted(ctx, n.cluster.nodes[victim]) // it may have ended first, and runs again
}

// compactionDue fails if a node leaves tables in level 0 alone, so that the shortage of files has
// met no compaction. One scrape is not enough: a compaction may end between its two values.
func (n *nemesis) compactionDue(ctx context.Context, node *node) error {
	var tables float64
	for range 5 {
		values := n.cluster.gauges.scrape(ctx, node)
		tables = values[levelZeroTables]
		if tables == 0 || values[`pemba_badger_compaction_score{level="0"}`] >= 1 {
			return nil
		}
	}
	return fmt.Errorf("node %d has %v tables in level 0, but no compaction is due: check lowThresholds", node.number, tables)
}

// compacted waits until a node has ended, or has no table in level 0. Every table is written to
// that level, and leaves it only by a compaction.
func (n *nemesis) compacted(ctx context.Context, node *node) error {
	var tables float64
	err := until(ctx, readyTimeout, func() bool {
		var ok bool
		tables, ok = n.cluster.gauges.scrape(ctx, node)[levelZeroTables]
		ended, _ := node.ended()
		return ended || ok && tables == 0
	})
	if err != nil {
		return fmt.Errorf("node %d does not compact its %v tables in level 0: %w", node.number, tables, err)
	}
	return nil
}

// TestStarved runs the fault whatever the seed, because it also checks that the low thresholds
// force compactions.
func TestStarved(t *testing.T) {
	testenv.Long(t, "builds a patched server and injects faults")
	play(t, round{
		setting: setting{nodes: 1}, seed: seedOf(t), limit: 3 * time.Minute,
		course: func(ctx context.Context, n *nemesis) error { return starved(ctx, n, 0) },
	})
}

// newestTable returns the name of the newest table of a node's database: they are
// numbered.
func newestTable(dir string) string {
	newest := ""
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error { // files come and go
		if name := filepath.Base(path); err == nil && filepath.Ext(name) == ".sst" {
			newest = max(newest, name)
		}
		return nil
	})
	return newest
}

// fewFiles has a process at its limit of open files for a while, as when many clients come
// and go: some files can be opened, others cannot. Where none can be, Badger notices by
// itself that it makes no tables. The turns are short, as little time passes between the
// file that Badger does without and the next one that it needs.
func fewFiles(pid int) error {
	var usual syscall.Rlimit
	if err := limitFiles(pid, nil, &usual); err != nil {
		return err
	}
	none := syscall.Rlimit{Max: usual.Max}
	for began := time.Now(); time.Since(began) < tableWait; {
		if err := errors.Join(limitFiles(pid, &none, nil), limitFiles(pid, &usual, nil)); err != nil {
			return err
		}
	}
	return nil
}

// limitFiles is prlimit for file descriptors. A process that has ended needs none.
func limitFiles(pid int, limit, old *syscall.Rlimit) error {
	_, _, errno := syscall.RawSyscall6(syscall.SYS_PRLIMIT64, uintptr(pid), syscall.RLIMIT_NOFILE,
		uintptr(unsafe.Pointer(limit)), uintptr(unsafe.Pointer(old)), 0, 0)
	if errno != 0 && errno != syscall.ESRCH {
		return fmt.Errorf("limiting the files of process %d: %w", pid, errno)
	}
	return nil
}

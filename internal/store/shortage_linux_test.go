package store

import (
	"bufio"
	"encoding/hex"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv"
)

const (
	shortageKey    = "PEMBA_TEST_SHORTAGE"
	shortageRounds = 2
	shortageEach   = 100 // relationships in a transaction
	shortageEnded  = 3   // exit code of a child whose store has stopped
)

// shortage is a resource that the system refuses permanently from some moment on.
type shortage struct {
	name   string
	begins func(t *testing.T)
}

// shortages prevent Badger from writing a table, each at a different step. The
// kernel refuses them to the process, so the tests need no special disk or tool.
var shortages = []shortage{
	{"inodes", func(t *testing.T) { refuse(t, syscall.SYS_OPENAT, 2, syscall.O_EXCL, syscall.ENOSPC) }},
	{"descriptors", exhaust},
	{"maps", func(t *testing.T) { refuse(t, syscall.SYS_MMAP, 3, syscall.MAP_SHARED, syscall.ENOMEM) }},
	{"msync", func(t *testing.T) { refuse(t, syscall.SYS_MSYNC, 2, syscall.MS_SYNC, syscall.EIO) }},
}

// exhaust uses up all files of the process from time to time for a few
// milliseconds, as many clients can do. Badger itself notices a longer shortage.
func exhaust(t *testing.T) {
	var usual syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &usual); err != nil {
		t.Fatal(err)
	}
	none := syscall.Rlimit{Max: usual.Max}
	go func() {
		for now := range time.Tick(2 * time.Millisecond) {
			limit := &none
			if now.UnixMilli()%3 > 0 {
				limit = &usual
			}
			if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, limit); err != nil {
				panic(err)
			}
		}
	}()
}

// refuse makes the kernel answer a system call with an error, in all threads, if an
// argument has a given bit.
func refuse(t *testing.T, call, argument, bit uint32, errno syscall.Errno) {
	const (
		setNoNewPrivs    = 38 // of prctl
		filterMode       = 1  // of seccomp
		allThreads       = 1
		allow, fails     = 0x7fff0000, 0x00050000
		load             = syscall.BPF_LD | syscall.BPF_W | syscall.BPF_ABS
		equal            = syscall.BPF_JMP | syscall.BPF_JEQ | syscall.BPF_K
		has              = syscall.BPF_JMP | syscall.BPF_JSET | syscall.BPF_K
		answer           = syscall.BPF_RET | syscall.BPF_K
		firstArgument    = 16
		argumentSize     = 8
		seccompOnAMD64   = 317
		seccompElsewhere = 277
	)
	program := []syscall.SockFilter{
		{Code: load},
		{Code: equal, Jf: 3, K: call},
		{Code: load, K: firstArgument + argumentSize*argument},
		{Code: has, Jf: 1, K: bit},
		{Code: answer, K: fails | uint32(errno)},
		{Code: answer, K: allow},
	}
	number := uintptr(seccompElsewhere)
	if runtime.GOARCH == "amd64" {
		number = seccompOnAMD64
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if _, _, errno := syscall.RawSyscall6(syscall.SYS_PRCTL, setNoNewPrivs, 1, 0, 0, 0, 0); errno != 0 {
		t.Fatal(errno)
	}
	filter := syscall.SockFprog{Len: uint16(len(program)), Filter: &program[0]}
	if _, _, errno := syscall.RawSyscall(number, filterMode, allThreads, uintptr(unsafe.Pointer(&filter))); errno != 0 {
		t.Fatal(errno)
	}
}

func shortageConfig(dir string) Config {
	return Config{Dir: dir, MinFree: 1, CacheBytes: -1, memTable: smallMemTable}
}

// shortageWrite writes one transaction.
func shortageWrite(s *Store, round string, n int) error {
	tx := &Transaction{Time: testTime}
	for i := range shortageEach {
		tx.Updates = append(tx.Updates, Update{Touch, shortageRelationship(round, n, i)})
	}
	_, err := s.Apply(s.Head()+1, tx)
	return err
}

func shortageRelationship(round string, n, i int) engine.Relationship {
	r := oneOfMany(n, i)
	r.Resource.ID += "/" + round
	return r
}

// shortageChild writes, causes a shortage in the middle of compactions, and
// continues until the store stops. It prints the acknowledged transactions with their states.
func shortageChild(t *testing.T, dir, round string, begins func(*testing.T)) {
	c := shortageConfig(dir)
	c.Failed = func(err error) {
		fmt.Println("failed", err)
		os.Exit(shortageEnded)
	}
	state, err := hex.DecodeString(os.Getenv(shortageKey + "_STATE"))
	must(t, err)
	s, err := OpenAt(c, stateOf(state))
	if err != nil {
		t.Fatal(err)
	}
	short := false
	for n := 0; ; n++ {
		if err := shortageWrite(s, round, n); err != nil {
			select {} // wait until Failed ends the process
		}
		fmt.Printf("wrote %d %x\n", n, s.State())
		if n < 100 || !short && !compactable(s) {
			continue
		}
		if !short {
			short = true
			begins(t)
		}
		if len(round)%2 == 0 { // in the other rounds, Badger compacts on its own
			_ = s.db().backend.db.Flatten(1)
		}
	}
}

// TestShortage causes a shortage while a process writes and compacts. The process
// must end and say why. When the store is opened again, it must have everything
// that was acknowledged. If PEMBA_SOAK is set to a duration, the test runs that
// long.
func TestShortage(t *testing.T) {
	testenv.Long(t, "fills many tables")
	if dir := os.Getenv(shortageKey); dir != "" {
		of := slices.IndexFunc(shortages, func(x shortage) bool { return x.name == os.Getenv(shortageKey+"_OF") })
		shortageChild(t, dir, os.Getenv(shortageKey+"_ROUND"), shortages[of].begins)
		return
	}
	soak, _ := time.ParseDuration(os.Getenv("PEMBA_SOAK"))
	for _, x := range shortages {
		t.Run(x.name, func(t *testing.T) {
			dir := t.TempDir()
			first := withSchema(t, open(t, shortageConfig(dir)))
			state := first.State()
			shut(t, first)
			compacted := 0
			began := time.Now()
			// The shortage can affect something else first, so the test needs several rounds.
			for round := 0; round < shortageRounds || compacted == 0 && round < 10*shortageRounds || time.Since(began) < soak/time.Duration(len(shortages)); round++ {
				acknowledged, last, reason := shortageRun(t, dir, x.name, strings.Repeat("r", round), state)
				if strings.Contains(reason, "tables could not be written") {
					compacted++
				}
				s, err := OpenAt(shortageConfig(dir), stateOf(last))
				if err != nil {
					t.Fatalf("LOST: round %d, %s: %v", round, reason, err)
				}
				missing := shortageMissing(t, s, strings.Repeat("r", round), acknowledged)
				if missing > 0 {
					t.Errorf("LOST: round %d, %s: %d of %d relationships that were acknowledged", round, reason, missing, acknowledged*shortageEach)
				}
				// The interrupted transaction may be written in part, so it is repeated, as by a log.
				must(t, shortageWrite(s, strings.Repeat("r", round), acknowledged))
				state = s.State()
				shut(t, s)
			}
			if compacted == 0 {
				t.Error("no compaction lacked a table")
			}
		})
	}
}

// shortageRun runs a child until it ends. It returns the number of acknowledged
// transactions, the state after them, and why the child ended.
func shortageRun(t *testing.T, dir, name, round string, state []byte) (acknowledged int, last []byte, reason string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestShortage$", "-test.timeout=2m")
	cmd.Env = append(os.Environ(), shortageKey+"="+dir, shortageKey+"_OF="+name, shortageKey+"_ROUND="+round)
	cmd.Env = append(cmd.Env, shortageKey+"_STATE="+hex.EncodeToString(state))
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	testenv.Bind(cmd)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	last = state
	var rest []string
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if n := 0; strings.HasPrefix(lines.Text(), "wrote ") {
			if _, err := fmt.Sscanf(lines.Text(), "wrote %d %x", &n, &last); err != nil {
				t.Fatal(err)
			}
			acknowledged = n + 1
		} else {
			rest = append(rest, lines.Text())
		}
	}
	_ = cmd.Wait() // the exit code is checked below
	reason = strings.Join(rest, "; ")
	if cmd.ProcessState.ExitCode() != shortageEnded {
		t.Fatalf("round %s: the child ended with %v: %.4000s", round, cmd.ProcessState, reason)
	}
	t.Logf("round %s: %d transactions; %s", round, acknowledged, reason)
	return acknowledged, last, reason
}

// shortageMissing counts acknowledged relationships that are missing.
func shortageMissing(t *testing.T, s *Store, round string, acknowledged int) int {
	t.Helper()
	sn, err := s.Snapshot(0)
	if err != nil {
		t.Fatal(err)
	}
	defer sn.Close()
	missing := 0
	for n := range acknowledged {
		for i := range shortageEach {
			r := shortageRelationship(round, n, i)
			_, ok, err := sn.Find(r.Resource, r.Relation, r.Subject)
			if err != nil {
				t.Fatal(err)
			}
			if !ok {
				missing++
			}
		}
	}
	return missing
}

// compactable reports whether there are tables in two levels and no compaction is
// running, so that Flatten merges them.
func compactable(s *Store) bool {
	levels := map[int]bool{}
	for _, x := range s.db().backend.db.Tables() {
		levels[x.Level] = true
	}
	return len(levels) > 1 && s.db().backend.watch.Idle()
}

// oneOfMany returns one of many relationships, in no particular order.
func oneOfMany(n, i int) engine.Relationship {
	return engine.Relationship{
		Resource: engine.Object{Type: "document", ID: fmt.Sprintf("%d/%d", (n*7919+i)%1000, n)}, Relation: "viewer",
		Subject: engine.Subject{Object: engine.Object{Type: "user", ID: fmt.Sprint(i)}},
	}
}

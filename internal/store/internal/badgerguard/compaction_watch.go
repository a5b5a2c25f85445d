package badgerguard

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"

	"github.com/pemba-authz/pemba/internal/store/internal/fileio"
)

// Watch makes sure that a compaction loses nothing. If Badger cannot write a table,
// it forgets the error, goes on without the table, and removes the tables that it
// had read. But it logs a message before it writes a table, and another when a
// compaction is installed, and waits until the logger returns.
//
// So the watch, which is that logger, keeps the files of all tables from before the
// first message. It releases them when the list of tables has as many new tables as
// were announced. If some are missing, the logger never returns: the database
// stops, and Survey.Repair reverts it at the next start.
type Watch struct {
	// Built, unless it is nil, is called with the time that building a table took, before the table
	// is written. The compaction waits for it. It must be set before the database is opened.
	Built func(time.Duration)

	// Admit, unless it is nil, is called after Built with the number of the compactor, once the
	// database is open. If it returns false, the compaction omits that table and the rest of its key
	// range, which is only for a database that is about to be removed. Ended is called when the
	// compactor has finished or given up. Both must be set before the database is opened.
	Admit func(id int) bool
	Ended func(id int)

	dir  string
	stop func(error)       // called once with the reason why the database stopped; may be nil
	room func() error      // returns an error if there is no space for a table
	wrap func(error) error // turns the reason for stopping into the caller's error

	opened  chan struct{} // closed when db and list are set
	refused chan struct{} // closed if the database does not open

	failing sync.Once
	broken  chan struct{} // closed when err is set
	err     error

	flushes atomic.Int32 // failed flushes since the last memory table was full

	mu        sync.Mutex
	db        *badger.DB
	list      *tableList
	running   map[int]*compaction // by the number of their compactor
	unaudited []tableChange       // changes of the list by compactions, not compared with the announcements yet
	holds     []*hold             // in the order in which they were taken
	closing   map[uint64]bool     // tables that are kept while the database closes; nil before that
}

// compaction is a compaction that has started to write tables.
type compaction struct {
	tables  int  // announced
	audited bool // all of them are in the list
	hold    *hold
}

// hold keeps the files of all tables that exist when it is taken, and the
// write-ahead logs of the memory tables.
type hold struct {
	it   *badger.Iterator // nil while the database closes: then copies are kept
	done bool
}

// Badger's log messages. TestWatchHears fails if they change.
const (
	saysTable  = "[%d] LOG Compact. Added %d keys. Skipped %d keys. Iteration took: %v"
	saysDone   = "[Compactor: %d] Compaction for level: %d DONE"
	saysFailed = "[Compactor: %d] LOG Compact FAILED with error: %+v: %+v"
	saysFull   = "Flushing memtable, mt.size=%d size of flushChan: %d\n"
	saysFlush  = "error flushing memtable to disk: %v, retrying"
	saysNoLog  = "Got error: %v for id: %d\n"
	saysClosed = "Received err: %v. Cleaning up..."
)

// Compactors is the number of compactions at the same time. With more than two,
// changes of the list could not be assigned to them.
const Compactors = 2

// NewWatch returns the logger for the database in dir.
func NewWatch(dir string, stop func(error), room func() error, wrap func(error) error) *Watch {
	return &Watch{
		dir: dir, stop: stop, room: room, wrap: wrap, running: map[int]*compaction{},
		opened: make(chan struct{}), refused: make(chan struct{}), broken: make(chan struct{}),
	}
}

// Open starts watching an open database. Compactions wait for it.
func (w *Watch) Open(db *badger.DB) error {
	if err := keepList(w.dir); err != nil {
		return err
	}
	list, err := openTableList(w.dir, filepath.Join(w.dir, Manifest))
	if err != nil {
		return err
	}
	if _, err := list.next(); err != nil {
		return errors.Join(err, list.close())
	}
	w.db = db
	w.list = list
	close(w.opened)
	return nil
}

// Debugf implements badger.Logger.
func (w *Watch) Debugf(format string, args ...any) {
	switch format {
	case saysTable:
		w.hear(args, func(id int) error {
			keys, ok := args[1].(uint64)
			took, timed := args[3].(time.Duration)
			if !ok || !timed {
				return errUnheard
			}
			if w.Built != nil {
				w.Built(took)
			}
			if keys > 0 && !w.admits(id) {
				if err := w.BeginTable(id, false); err != nil {
					return err
				}
				runtime.Goexit() // Badger releases the goroutine's resources in deferred calls
			}
			return w.BeginTable(id, keys > 0)
		})
	case saysDone:
		w.hear(args, func(id int) error {
			defer w.ended(id)
			return w.ends(id)
		})
	case saysFull:
		w.flushes.Store(0)
	}
}

// Infof implements badger.Logger.
func (w *Watch) Infof(string, ...any) {}

// Warningf implements badger.Logger.
func (w *Watch) Warningf(format string, args ...any) {
	if format == saysFailed {
		w.hear(args, func(id int) error {
			defer w.ended(id)
			return w.gaveUp(id, fmt.Sprint(args[1]))
		})
	}
}

func (w *Watch) admits(id int) bool {
	select {
	case <-w.opened:
		return w.Admit == nil || w.Admit(id)
	case <-w.refused:
		return true // BeginTable fails
	}
}

func (w *Watch) ended(id int) {
	if w.Ended != nil {
		w.Ended(id)
	}
}

// Errorf implements badger.Logger.
func (w *Watch) Errorf(format string, args ...any) {
	switch format {
	case saysFlush:
		text := fmt.Sprint(args...)
		if w.flushes.Add(1) >= flushTries || !harmlessFlush(text) {
			w.Fail(fmt.Errorf("a memtable could not be flushed: %s", text))
			select {}
		}
	case saysNoLog:
		w.Fail(fmt.Errorf("could not create a write-ahead log: %v", args[0]))
	case saysClosed:
		close(w.refused)
	}
}

var errUnheard = errors.New("unrecognized format of Badger's compaction log messages")

// hear handles a message of a compactor. It does not return if the database has to
// stop, because the compactor would go on to remove tables that are still needed.
func (w *Watch) hear(args []any, handle func(id int) error) {
	id, ok := args[0].(int)
	err := errUnheard
	if ok {
		err = handle(id)
	}
	if err != nil {
		w.Fail(err)
		select {}
	}
}

// Fail records why the database has to stop. It must not take mu: Badger may hold a
// lock that the holder of mu is waiting for.
func (w *Watch) Fail(err error) {
	w.failing.Do(func() {
		w.err = w.wrap(err)
		close(w.broken)
		if w.stop != nil {
			go w.stop(w.err)
		}
	})
}

// Broken returns a channel that is closed when the database stops.
func (w *Watch) Broken() <-chan struct{} { return w.broken }

// Idle reports whether no compaction is writing tables.
func (w *Watch) Idle() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.running) == 0
}

// Fault returns why the database stopped, nil if it did not.
func (w *Watch) Fault() error {
	select {
	case <-w.broken:
		return w.err
	default:
		return nil
	}
}

// BeginTable is called before a table is written, or when it turns out to be empty.
func (w *Watch) BeginTable(id int, full bool) error {
	select {
	case <-w.opened:
	case <-w.refused:
		return errors.New("the database cannot be opened")
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.Fault(); err != nil {
		return err
	}
	if err := w.room(); full && err != nil {
		return err
	}
	c := w.running[id]
	if c == nil {
		h, err := w.hold()
		if err != nil {
			return fmt.Errorf("retaining compaction inputs: %w", err)
		}
		c = &compaction{hold: h}
		w.running[id] = c
	}
	if full {
		c.tables++
	}
	return nil
}

// hold keeps all tables. The caller holds mu.
func (w *Watch) hold() (h *hold, err error) {
	h = &hold{}
	if w.closing != nil {
		return h, w.copyTables()
	}
	defer func() {
		if p := recover(); p != nil { // Badger has no memory table if it could not create a log for one
			err = fmt.Errorf("the tables cannot be retained: %v", p)
		}
	}()
	h.it = w.db.NewTransactionAt(math.MaxUint64, false).NewIterator(badger.IteratorOptions{})
	w.holds = append(w.holds, h)
	return h, nil
}

// release ends a hold, once all earlier holds have ended. A hold also keeps
// write-ahead logs whose contents are in tables already. After a crash these logs
// would restore entries that were deleted later, if a compaction had dropped the
// deletion. But then the deletion is in the tables that a later hold keeps. The
// caller holds mu.
func (w *Watch) release(h *hold) error {
	h.done = true
	for len(w.holds) > 0 && w.holds[0].done {
		w.holds[0].it.Close()
		w.holds = w.holds[1:]
	}
	if len(w.holds) > 0 {
		return nil
	}
	kept, err := os.Stat(filepath.Join(w.dir, keptList))
	if err != nil {
		return nil // there is no kept list
	}
	if now, err := w.list.file.Stat(); err != nil || os.SameFile(kept, now) {
		return err
	}
	return keepList(w.dir)
}

// ends is called when a compaction has been installed, before the tables that it
// read are removed.
func (w *Watch) ends(id int) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.Fault(); err != nil {
		return err
	}
	if err := w.listen(); err != nil {
		return err
	}
	c := w.running[id]
	if c == nil {
		return errUnheard
	}
	if !c.audited {
		if err := w.audit(c); err != nil {
			return err
		}
	}
	delete(w.running, id)
	return w.release(c.hold)
}

// listen reads new changes of the list of tables. The caller holds mu.
func (w *Watch) listen() error {
	changes, err := w.list.next()
	for _, c := range changes {
		if c.compaction() {
			w.unaudited = append(w.unaudited, c)
		}
	}
	return err
}

// audit compares the tables that a compaction has written with those that it
// announced. If the list also has the changes of the other compaction, both are
// audited together: neither can write more than it announced. The caller holds mu.
func (w *Watch) audit(c *compaction) error {
	all := []*compaction{c}
	for _, other := range w.running {
		if other != c && !other.audited && len(w.unaudited) > 1 {
			all = append(all, other)
		}
	}
	if len(all) != len(w.unaudited) {
		return errUnheard
	}
	made, announced := 0, 0
	for i, c := range all {
		announced += c.tables
		made += len(w.unaudited[i].added)
		c.audited = true
	}
	w.unaudited = nil
	if made != announced {
		return &LostTableError{made: made, announced: announced}
	}
	return nil
}

// LostTableError means that tables could not be written.
type LostTableError struct{ made, announced int }

func (e *LostTableError) Error() string {
	return fmt.Sprintf("%d of %d tables could not be written: the disk failed or is full, has no inodes left, or the process has no file descriptors or memory maps left; nothing is lost: fix that and start again", e.announced-e.made, e.announced)
}

// gaveUp is called when a compaction could not be installed. The tables that it
// read stay. If only the directory could not be opened, for lack of file
// descriptors, Badger may try again. After any other error the database stops,
// because the list of tables may differ from what Badger believes, or data may not
// be on the disk.
func (w *Watch) gaveUp(id int, text string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := w.running[id]
	if c == nil {
		return w.Fault() // it has not written anything
	}
	if !strings.Contains(text, "While opening directory") {
		return fmt.Errorf("tables could not be replaced: %s", text)
	}
	delete(w.running, id)
	return errors.Join(w.Fault(), w.release(c.hold))
}

// flushTries is how often Badger may try to write a memory table, once a second.
// Writes wait during that time.
const flushTries = 5

// harmlessFlush reports whether Badger may try again to write a memory table: the
// file could not be created, which does not affect the next attempt.
func harmlessFlush(text string) bool {
	return strings.Contains(text, "error while creating table") && !strings.Contains(text, "msync")
}

// Check returns why the database has to stop. That includes compactions that
// changed the list of tables without a message.
func (w *Watch) Check() error {
	if err := w.unheard(); err != nil {
		w.Fail(err)
	}
	return w.Fault()
}

func (w *Watch) unheard() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.Fault(); err != nil {
		return err
	}
	if err := w.listen(); err != nil {
		return err
	}
	if len(w.running) == 0 && len(w.unaudited) > 0 {
		return errUnheard
	}
	return nil
}

// keptTables is the directory with copies of tables that Badger wrote and compacted
// while it was closing, when tables can no longer be held.
const keptTables = "kept"

// Closing prepares for closing the database: all current tables stay until Closed is
// called.
func (w *Watch) Closing() {
	w.mu.Lock()
	defer w.mu.Unlock()
	closing := map[uint64]bool{}
	for _, t := range w.db.Tables() {
		closing[t.ID] = true
	}
	_, _ = w.hold() // it fails only for copies
	w.closing = closing
}

// copyTables copies the tables that are not held. The caller holds mu.
func (w *Watch) copyTables() error {
	for _, t := range w.db.Tables() {
		if w.closing[t.ID] {
			continue
		}
		kept := filepath.Join(w.dir, keptTables)
		if err := os.MkdirAll(kept, 0o700); err != nil {
			return err
		}
		name := table.IDToFilename(t.ID)
		if err := fileio.Copy(filepath.Join(kept, name), filepath.Join(w.dir, name)); err != nil {
			return err
		}
		w.closing[t.ID] = true
	}
	return nil
}

// Closed releases everything after the database was closed.
func (w *Watch) Closed() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, h := range w.holds {
		h.it.Close()
	}
	w.holds = nil
	return errors.Join(w.list.close(), os.RemoveAll(filepath.Join(w.dir, keptTables)))
}

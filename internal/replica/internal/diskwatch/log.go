package diskwatch

import "github.com/hashicorp/raft"

// Log watches the appends to the log. Removing entries may take long if
// there are many. If it hangs, appends wait for it and are noticed.
type Log struct {
	raft.LogStore
	Disk *Watch
}

// LogWrites names the writes to the log.
const LogWrites = "the log"

// StoreLog implements raft.LogStore.
func (l *Log) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// MaxWrite bounds the bytes of one watched write, so that a disk that makes progress is not
// taken for a stalled one.
const MaxWrite = 4 << 20

// StoreLogs implements raft.LogStore. After a crash between two pieces, the log only ends earlier.
func (l *Log) StoreLogs(entries []*raft.Log) error {
	first, bytes := 0, 0
	for i, e := range entries {
		bytes += len(e.Data)
		if bytes < MaxWrite && i < len(entries)-1 {
			continue
		}
		if err := l.storePiece(entries[first : i+1]); err != nil {
			return err
		}
		first = i + 1
		bytes = 0
	}
	return nil
}

func (l *Log) storePiece(entries []*raft.Log) error {
	defer l.Disk.Begin(LogWrites)()
	return l.LogStore.StoreLogs(entries)
}
